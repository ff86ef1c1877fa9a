//! What `esker backup` prints: the backup, where it went, and what was pruned.

use super::report::Report;
use esker_backup::{Deletion, Pruned};
use esker_cli::format::counted;
use serde_json::{Value, json};

pub(super) struct Outcome {
    pub(super) report: Report,
    pub(super) repository: String,
    pub(super) pruned: Option<Pruned>,
}

impl Outcome {
    pub(super) fn to_report(&self) -> esker_cli::Report {
        esker_cli::Report::indented(self.text(), &self.document())
    }

    /// Fields are only ever added.
    fn document(&self) -> Value {
        let mut all = json!(self.report);
        all["repository"] = json!(self.repository);
        all["pruned"] = json!(self.pruned.as_ref().map(|pruned| json!({
            "postponed": pruned.rival.is_some(),
            "removed": pruned.removed,
            "exempt": pruned.exempt,
            "unrecognized": pruned.unrecognized,
            "salvages": pruned.salvages,
            "nameless_files": pruned.nameless,
            "deleted_files": pruned.files,
            "versions_remain": pruned.deletion == Deletion::Hidden,
        })));
        all
    }

    fn text(&self) -> String {
        let mut text = format!("{}Saved in {}.\n", self.report, self.repository);
        let Some(pruned) = &self.pruned else { return text };
        if let Some(rival) = &pruned.rival {
            return format!(
                "{text}Pruned nothing: another backup or prune is running, or was interrupted within the last hour ({rival}).\n"
            );
        }
        let backups = counted(pruned.removed.len() as u64, "old backup", "old backups");
        text += &format!("Removed {backups} and {}.\n", counted(pruned.files, "unused file", "unused files"));
        text.extend(pruned.removed.iter().map(|name| format!("  {name}\n")));
        if !pruned.exempt.is_empty() {
            let backups = counted(pruned.exempt.len() as u64, "backup", "backups");
            text += &format!("--keep does not apply to {backups} from a salvage or from another cluster.\n");
        }
        if !pruned.unrecognized.is_empty() {
            text += "These backups have this cluster's id, but may be of another restore of the same backup or of another \
                     copy of the data directory, so --keep leaves them. A reboot, or the upgrade to format level 6, \
                     looks like such a copy for eight days. \
                     Give each store its own repository. To remove one, delete its file in backups/.\n";
            text.extend(pruned.unrecognized.iter().map(|name| format!("  {name}\n")));
        }
        text.extend(pruned.salvages.iter().map(|mark| {
            format!(
                "No object data was deleted, because a salvage may need it. Once the salvaged cluster is restored, delete \
                 {mark} from the repository.\n"
            )
        }));
        if pruned.nameless > 0 {
            text += &format!(
                "Kept {} of erasure-coded data that no backup names. If the restored store lacks nothing, delete the salvaged \
                 backups in backups/, and the next prune frees them.\n",
                counted(pruned.nameless, "file", "files")
            );
        }
        if pruned.deletion == Deletion::Hidden {
            text += "The bucket has versioning or Object Lock, so no space was freed yet. Give it a lifecycle rule that expires \
                     noncurrent versions; locked ones stay until their retention ends.\n";
        }
        text
    }
}
