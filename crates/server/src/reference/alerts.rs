//! `deploy/observability/alerts.yml`: a rule for each kind of finding, and the descriptions of the alerts that are named like one.

use super::check;
use esker_client::api::cluster::findings::Severity;
use esker_client::api::cluster::kinds::{KINDS, Kind};

const RULES: &str = include_str!("../../../../deploy/observability/alerts.yml");
/// Begins the last group, all of which is generated.
const GROUP: &str = "  - name: esker-findings\n    rules:\n";

/// `EskerDiskFailed` for `disk_failed`.
fn namesake(kind: &Kind) -> String {
    kind.name.split('_').fold("Esker".to_owned(), |name, word| name + &word[..1].to_uppercase() + &word[1..])
}

/// A JSON string is also one of YAML.
fn description(kind: &Kind) -> String {
    let text = serde_json::Value::from(format!("{} {}", kind.meaning, kind.remedy));
    format!("          description: {text}\n")
}

/// `others` are the rules that are written by hand. `ALERTS` also has those that are pending, so their patience holds.
fn rule(kind: &Kind, others: &str) -> String {
    let exists = |alert: &str| others.contains(&format!("- alert: {alert}\n"));
    let (name, own) = (kind.name, namesake(kind));
    let mut covering = kind.covered_by.to_vec();
    assert!(covering.iter().copied().all(exists), "{name} names an alert that does not exist");
    if exists(&own) {
        covering.insert(0, &own);
    }
    let unless = match covering.join("|") {
        alerts if alerts.is_empty() => alerts,
        alerts => format!(" unless on (job) ALERTS{{alertname=~\"{alerts}\"}}"),
    };
    let (alert, patience) = match kind.severity {
        Severity::Problem => ("EskerProblem", "15m"),
        Severity::Warning => ("EskerWarning", "1h"),
    };
    let lines = [
        format!("      - alert: {alert}\n"),
        format!("        expr: max by (job) (esker_cluster_findings{{kind=\"{name}\"}}) > 0{unless}\n"),
        format!("        for: {patience}\n"),
        format!("        labels: {{severity: warning, kind: {name}}}\n"),
        "        annotations:\n".to_owned(),
        format!("          summary: \"The status of {{{{ $labels.job }}}} reports {name}\"\n"),
        description(kind),
    ];
    lines.concat()
}

fn rules() -> String {
    let (others, _) = RULES.split_once(GROUP).expect("the generated group");
    let (mut text, mut described) = (String::new(), None);
    for line in others.split_inclusive('\n') {
        if let Some(alert) = line.trim().strip_prefix("- alert: ") {
            described = KINDS.iter().find(|kind| namesake(kind) == alert);
        }
        match described.filter(|_| line.trim().starts_with("description: ")) {
            Some(kind) => text += &description(kind),
            None => text += line,
        }
    }
    KINDS.iter().fold(text + GROUP, |text, kind| text + &rule(kind, others))
}

#[test]
fn every_kind_of_finding_has_an_alert_with_its_meaning_and_remedy() {
    check("../deploy/observability/alerts.yml", &rules());
}
