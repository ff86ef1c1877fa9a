//! What the log says: a level, or a filter for whoever looks for something.

use super::{SettingsError, invalid};
use tracing_subscriber::EnvFilter;
use tracing_subscriber::filter::LevelFilter;

/// The most that the libraries below may say: at `info` they tell what only their developers want to know, and openraft
/// warns of each call to a node that is down.
const LIBRARIES: [(&str, LevelFilter); 6] = [
    ("openraft", LevelFilter::ERROR),
    ("fjall", LevelFilter::WARN),
    ("lsm_tree", LevelFilter::WARN),
    // With many cores or disks, it advises a larger cache for every keyspace at every start, which no setting offers.
    // This also hides its only other warning, "Version GC failed".
    ("lsm_tree::tree", LevelFilter::ERROR),
    ("sled", LevelFilter::WARN),
    ("ldap3", LevelFilter::ERROR),
];

/// The filter of the log, in the syntax of tracing-subscriber. A level is one of Esker, and less of what is below.
pub(super) fn filter(given: Option<&str>) -> Result<String, SettingsError> {
    let given = given.map(str::trim).filter(|given| !given.is_empty()).unwrap_or("info");
    let name = if given.eq_ignore_ascii_case("warning") { "warn" } else { given };
    let filter = match name.parse::<LevelFilter>() {
        Ok(level) => of_level(level),
        Err(_) if is_filter(given) => given.to_owned(),
        Err(_) => {
            let what = format!(
                "{given:?} is neither a level (error, warn, info, debug, trace, off) nor a filter such as \
                 info,esker_storage=debug"
            );
            return Err(invalid("log", what));
        }
    };
    EnvFilter::try_new(&filter).map_err(|error| invalid("log", format_args!("{given:?}: {error}")))?;
    Ok(filter)
}

fn of_level(level: LevelFilter) -> String {
    let libraries = LIBRARIES.map(|(name, most)| format!("{name}={}", level.min(most)));
    // rustls warns of each oddity in a client's handshake, such as an IP address for a name.
    let tls = if level < LevelFilter::DEBUG { level.min(LevelFilter::ERROR) } else { LevelFilter::WARN };
    // The names of all crates of Esker begin so.
    format!("{},{},rustls={tls},esker={level}", level.min(LevelFilter::INFO), libraries.join(","))
}

/// A single word that is no level is a filter only if it names something of Esker: taken for the name of a program's part,
/// a typing error would silence all others.
fn is_filter(text: &str) -> bool {
    text.contains(['=', ',', '[', ':']) || text.starts_with("esker")
}

#[cfg(test)]
mod tests {
    use super::*;

    fn of(given: &str) -> String {
        filter(Some(given)).expect("it is valid")
    }

    #[test]
    fn a_level_is_one_of_esker() {
        assert_eq!(
            of("warning"),
            "warn,openraft=error,fjall=warn,lsm_tree=warn,lsm_tree::tree=error,\
             sled=warn,ldap3=error,rustls=error,esker=warn"
        );
        assert_eq!((of("WARN"), of("2")), (of("warning"), of("warning")));
        assert_eq!(
            of("info"),
            "info,openraft=error,fjall=warn,lsm_tree=warn,lsm_tree::tree=error,\
             sled=warn,ldap3=error,rustls=error,esker=info"
        );
        assert_eq!((filter(None).ok(), of("")), (Some(of("info")), of("info")));
        assert_eq!(
            of("trace"),
            "info,openraft=error,fjall=warn,lsm_tree=warn,lsm_tree::tree=error,\
             sled=warn,ldap3=error,rustls=warn,esker=trace"
        );
        assert_eq!(
            of("error"),
            "error,openraft=error,fjall=error,lsm_tree=error,lsm_tree::tree=error,\
             sled=error,ldap3=error,rustls=error,esker=error"
        );
    }

    #[test]
    fn a_filter_stays_what_it_is_and_a_typing_error_is_told() {
        for filter in ["openraft=info", "warn,esker_kv=debug", "esker_storage", "[request]=trace"] {
            assert_eq!(of(filter), filter);
        }
        for wrong in ["warnings", "verbose", "esker=loud"] {
            assert!(filter(Some(wrong)).is_err(), "{wrong}");
        }
    }
}
