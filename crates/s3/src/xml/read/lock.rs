//! `ObjectLockConfiguration`, `Retention`, `LegalHold` (lock-lifecycle 3, 6).

use crate::error::{ErrorCode, S3Error};
use crate::request::lock;
use crate::times::parse_iso8601;
use crate::xml::tree::Element;
use esker_types::{BucketLock, DefaultRetention, LegalHold, Retention, RetentionMode, RetentionPeriod};

/// Reads the body of PutObjectLockConfiguration.
///
/// # Errors
/// `MalformedXML`; `InvalidArgument` for a period that is too short or too long; `NotImplemented` for event holds.
pub fn object_lock_configuration(body: &[u8]) -> Result<BucketLock, S3Error> {
    let root = parse(body, "ObjectLockConfiguration")?;
    root.only(&["ObjectLockEnabled", "Rule"])?;
    root.required("ObjectLockEnabled")?.one_of(&["Enabled"])?;
    let Some(rule) = root.child("Rule")? else { return Ok(BucketLock::default()) };
    refuse_event_holds(rule)?;
    rule.only(&["DefaultRetention"])?;
    let default = rule.required("DefaultRetention")?;
    refuse_event_holds(default)?;
    default.only(&["Mode", "Days", "Years"])?;
    let count = |number: i64| u32::try_from(number).unwrap_or(0);
    let period = match (default.number("Days")?, default.number("Years")?) {
        (Some(days), None) => RetentionPeriod::Days(count(days)),
        (None, Some(years)) => RetentionPeriod::Years(count(years)),
        _ => return Err(default.invalid("needs either <Days> or <Years>")),
    };
    if !period.is_allowed() {
        let message = "Default retention period must be 1 to 36500 days, or 1 to 100 years";
        return Err(S3Error::message(ErrorCode::InvalidArgument, message));
    }
    Ok(BucketLock { default: Some(DefaultRetention { mode: mode(default)?, period }) })
}

/// Reads the body of PutObjectRetention. `None`: the version is to have none.
///
/// # Errors
/// `MalformedXML`; `NotImplemented` for event holds.
pub fn retention(body: &[u8]) -> Result<Option<Retention>, S3Error> {
    let root = parse(body, "Retention")?;
    root.only(&["Mode", "RetainUntilDate", "EventHold"])?;
    if root.children.is_empty() {
        return Ok(None);
    }
    let until =
        root.required("RetainUntilDate")?.value("a time such as 2040-01-01T00:00:00Z", parse_iso8601)?;
    Ok(Some(Retention { mode: mode(&root)?, until }))
}

/// Reads the body of PutObjectLegalHold.
///
/// # Errors
/// `MalformedXML`
pub fn legal_hold(body: &[u8]) -> Result<LegalHold, S3Error> {
    let root = parse(body, "LegalHold")?;
    root.only(&["Status"])?;
    root.required("Status")?.value("ON or OFF", lock::legal_hold)
}

fn mode(parent: &Element) -> Result<RetentionMode, S3Error> {
    parent.required("Mode")?.value("GOVERNANCE or COMPLIANCE", lock::retention_mode)
}

fn parse(body: &[u8], root: &str) -> Result<Element, S3Error> {
    let root = Element::parse(body, root)?;
    refuse_event_holds(&root)?;
    Ok(root)
}

/// lock-lifecycle 16: a version that is held until an event must not be taken for one that is not.
fn refuse_event_holds(element: &Element) -> Result<(), S3Error> {
    let is_off = |child: &Element| {
        child.name == "EventHold" && child.children.is_empty() && child.text.trim() == "OFF"
    };
    match element.children.iter().find(|child| child.name.contains("EventHold") && !is_off(child)) {
        Some(child) => Err(S3Error::not_implemented(&child.name)),
        None => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::xml::write;
    use esker_types::{RetentionMode, Timestamp};

    // lock-lifecycle 3
    #[test]
    fn a_default_retention_has_a_mode_and_one_period() {
        let read = |content: &str| {
            let enabled = "<ObjectLockEnabled>Enabled</ObjectLockEnabled>";
            let body = format!("<ObjectLockConfiguration>{enabled}{content}</ObjectLockConfiguration>");
            object_lock_configuration(body.as_bytes()).map_err(|error| error.code)
        };
        let rule =
            |content: &str| read(&format!("<Rule><DefaultRetention>{content}</DefaultRetention></Rule>"));
        assert_eq!(read(""), Ok(BucketLock::default()));
        let lock = rule("<Mode>GOVERNANCE</Mode><Days>36500</Days>").expect("valid");
        let period = RetentionPeriod::Days(36_500);
        assert_eq!(lock.default, Some(DefaultRetention { mode: RetentionMode::Governance, period }));
        assert_eq!(object_lock_configuration(write::object_lock_configuration(lock).as_bytes()), Ok(lock));
        for (content, code) in [
            ("<Mode>GOVERNANCE</Mode>", ErrorCode::MalformedXml),
            ("<Days>1</Days>", ErrorCode::MalformedXml),
            ("<Mode>Governance</Mode><Days>1</Days>", ErrorCode::MalformedXml),
            ("<Mode>GOVERNANCE</Mode><Days>1</Days><Years>1</Years>", ErrorCode::MalformedXml),
            ("<Mode>GOVERNANCE</Mode><Days>0</Days>", ErrorCode::InvalidArgument),
            ("<Mode>GOVERNANCE</Mode><Days>36501</Days>", ErrorCode::InvalidArgument),
            ("<Mode>GOVERNANCE</Mode><Years>-1</Years>", ErrorCode::InvalidArgument),
        ] {
            assert_eq!(rule(content), Err(code), "{content}");
        }
        assert_eq!(read("<Rule/>"), Err(ErrorCode::MalformedXml));
        assert_eq!(
            read("<Rule><DefaultEventHold/></Rule>"),
            Err(ErrorCode::NotImplemented),
            "lock-lifecycle 16"
        );
        let missing = object_lock_configuration(b"<ObjectLockConfiguration/>").map_err(|error| error.code);
        assert_eq!(missing, Err(ErrorCode::MalformedXml));
    }

    // lock-lifecycle 6, 8
    #[test]
    fn a_retention_is_whole_or_empty() {
        let until = Timestamp::from_millis(1_893_553_445_000);
        let given = Retention { mode: RetentionMode::Compliance, until };
        assert_eq!(retention(write::retention(given).as_bytes()), Ok(Some(given)));
        assert_eq!(retention(b"<Retention/>"), Ok(None));
        // Releasing an event hold must not remove the retention.
        for half in [
            "<EventHold>OFF</EventHold>",
            "<Mode>COMPLIANCE</Mode>",
            "<RetainUntilDate>2030-01-02T03:04:05Z</RetainUntilDate>",
        ] {
            let code =
                retention(format!("<Retention>{half}</Retention>").as_bytes()).map_err(|error| error.code);
            assert_eq!(code, Err(ErrorCode::MalformedXml), "{half}");
        }
        for hold in [LegalHold::On, LegalHold::Off] {
            assert_eq!(legal_hold(write::legal_hold(hold).as_bytes()), Ok(hold));
        }
        assert_eq!(legal_hold(b"<LegalHold/>").map_err(|error| error.code), Err(ErrorCode::MalformedXml));
    }
}
