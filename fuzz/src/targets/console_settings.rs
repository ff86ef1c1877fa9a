//! The console's forms for buckets, objects, snapshots and users: the body of one.

use super::short_texts::is_printable;
use esker_console::SettingsInput;
use esker_s3::auth::PRESIGNED_SECONDS_MAX;
use esker_s3::bucket_encryption::DefaultEncryption;
use esker_s3::request::query::Query;
use esker_s3::times::parse_iso8601;
use esker_s3::website::{Site, WebsiteConfiguration};
use esker_s3::xml::{read, write};
use esker_types::RetentionPeriod;
use esker_types::units::parse_bytes;
use serde_json::{Value, json};

/// One of each form.
pub fn seeds() -> Vec<Vec<u8>> {
    [
        "mode=GOVERNANCE&period=30&unit=Days",
        "mode=COMPLIANCE&period=+7&unit=Years",
        "key=main",
        "index=index.html&error=%2Ferrors%2F404.html",
        "quota=10+GiB",
        "folder=%2Fpublic%2F%C3%BC%2F",
        "mode=COMPLIANCE&until=2040-01-02T03%3A04",
        "target=ON",
        "seconds=3600",
        "keep=30",
        "keys=a%250Ab&keys=c",
        "what=GetObject&resource=s3%3A%2F%2Fphotos%2Fa",
        "from=Anna",
    ]
    .map(Vec::from)
    .to_vec()
}

/// Reads `data` as each kind of form.
pub fn run(data: &[u8]) {
    count_accepted(&String::from_utf8_lossy(data));
}

fn count_accepted(body: &str) -> usize {
    let Some(form) = SettingsInput::parse(body) else { return 0 };
    let fields = Query::parse(body).expect("it was read");
    let checks = [
        lock, encryption, website, quota, folder, retention, legal_hold, lifetimes, keys, permission, marker,
    ];
    checks.iter().filter_map(|check| check(&form, &fields)).count()
}

fn lock(form: &SettingsInput, typed: &Query) -> Option<()> {
    let stored = read::object_lock_configuration(form.lock.as_ref()?.as_bytes()).ok()?.default;
    assert_eq!(stored.is_none(), typed.get("period").is_none_or(str::is_empty));
    let stored = stored?;
    let (unit, count) = match stored.period {
        RetentionPeriod::Days(days) => ("Days", days),
        RetentionPeriod::Years(years) => ("Years", years),
    };
    assert_eq!(typed.get("unit"), Some(unit));
    assert_eq!(typed.get("period").map(|text| text.trim().parse::<u32>()), Some(Ok(count)));
    assert_eq!(typed.get("mode").map(str::trim), Some(write::mode_name(stored.mode)));
    Some(())
}

fn encryption(form: &SettingsInput, typed: &Query) -> Option<()> {
    let stored = read::bucket_encryption(form.encryption.as_ref()?.as_bytes()).ok()?.default;
    let key = typed.get("key").map(str::trim).filter(|key| !key.is_empty());
    let named = key.map(|key| DefaultEncryption::Named(Some(key.to_owned())));
    assert_eq!(stored, Some(named.unwrap_or(DefaultEncryption::Managed)));
    key.map(|_| ())
}

fn website(form: &SettingsInput, typed: &Query) -> Option<()> {
    let stored = read::website_configuration(form.website.as_ref()?.as_bytes()).ok()?;
    let index = typed.get("index").expect("it is required").to_owned();
    let error = typed.get("error").filter(|path| !path.is_empty());
    let error = error.map(|path| path.trim_start_matches('/').to_owned());
    assert_eq!(stored, WebsiteConfiguration::Site(Site { index, error, rules: Vec::new() }));
    Some(())
}

fn quota(form: &SettingsInput, typed: &Query) -> Option<()> {
    let sent: Value = serde_json::from_str(form.quota.as_ref()?).expect("it is JSON");
    let bytes = parse_bytes(typed.get("quota")?).ok()?;
    assert_eq!(sent, json!({ "bytes": bytes }));
    Some(())
}

fn folder(form: &SettingsInput, _: &Query) -> Option<()> {
    let prefix = form.public_prefix.as_ref().filter(|prefix| !prefix.is_empty())?;
    assert!(prefix.ends_with('/') && !prefix.contains(['*', '?', '$']), "{prefix:?} matches other folders");
    Some(())
}

fn retention(form: &SettingsInput, typed: &Query) -> Option<()> {
    let stored =
        read::retention(form.retention.as_ref()?.as_bytes()).ok()?.expect("the form never removes one");
    assert_eq!(typed.get("mode").map(str::trim), Some(write::mode_name(stored.mode)));
    let text = typed.get("until").expect("it is required");
    let readings = ["", "Z", ":00Z"].into_iter().filter_map(|end| parse_iso8601(&format!("{text}{end}")));
    for until in readings.filter(|until| is_printable(*until)) {
        assert_eq!(stored.until.seconds(), until.seconds(), "{text:?}");
    }
    Some(())
}

fn legal_hold(form: &SettingsInput, typed: &Query) -> Option<()> {
    let stored = read::legal_hold(form.legal_hold.as_ref()?.as_bytes()).ok()?;
    assert_eq!(typed.get("target").map(str::trim), Some(write::legal_hold_name(stored)));
    Some(())
}

fn lifetimes(form: &SettingsInput, typed: &Query) -> Option<()> {
    assert!(form.link_seconds.is_none_or(|seconds| seconds <= PRESIGNED_SECONDS_MAX));
    let Some(seconds) = &form.keep_seconds else { return form.link_seconds.map(|_| ()) };
    let days = typed.get("keep").and_then(|days| days.parse::<u64>().ok()).expect("it was read");
    assert_eq!(*seconds, (days * 86_400).to_string(), "no number of days wraps around");
    Some(())
}

fn keys(form: &SettingsInput, typed: &Query) -> Option<()> {
    let keys = form.keys.as_ref()?;
    assert_eq!(keys.len(), typed.names().filter(|name| *name == "keys").count());
    assert!(!keys.iter().any(String::is_empty), "an empty key would mean the bucket");
    keys.first().map(|_| ())
}

fn permission(form: &SettingsInput, _: &Query) -> Option<()> {
    let (action, resource) = form.permission.as_ref()?;
    assert!(action.contains(':') && (resource == "*" || resource.starts_with("arn:")), "{form:?}");
    Some(())
}

fn marker(form: &SettingsInput, typed: &Query) -> Option<()> {
    let name = typed.get("from")?.trim().to_ascii_lowercase();
    name.chars().next_back().filter(|last| *last != '\0')?;
    assert!(form.marker < name, "the list would skip {name:?}");
    Some(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_seed_is_one_form() {
        for seed in seeds() {
            let body = String::from_utf8_lossy(&seed);
            assert_eq!(count_accepted(&body), 1, "{body}");
        }
    }
}
