//! The reference of the calls below `/_esker/`.

use super::{cell, check};
use esker_client::api::{Input, Permission, ROWS, Row};
use esker_types::FormatLevel;

const INTRODUCTION: &str = "\
# HTTP API

Esker's own calls, which the [commands](commands.md) and the web console use. `cargo xtask docs` writes this page from the code.

Send them to `/_esker/…` on the S3 port, signed with Signature Version 4. Errors are S3's XML. Replies are JSON, whose members are
documented with their types in `crates/client/src/api`.

- Parameters go in the query. Those in brackets are optional, switches are `true` or `false`, and nodes are named by their ids.
  `after` takes the `next` of the previous reply.
- An unknown or repeated parameter is 400 `InvalidArgument` and changes nothing, unless the call's row says otherwise.
- A body's SHA-256 must be signed in `x-amz-content-sha256`. The caller is authenticated and authorized once it has arrived.
- Below its [format level](upgrades.md), a call is 501 `NotImplemented`. Erasure coding and targets need level 5, too.

The requests to a bucket are described with [undo](undo.md), [snapshots](snapshots.md#http) and the [change feed](changes.md).
";

fn page() -> String {
    let mut page = INTRODUCTION.to_owned();
    for rows in ROWS.chunk_by(|one, next| one.area == next.area) {
        page += &format!("\n## {:?}\n\n", rows[0].area);
        page += "| request | parameters | effect | permission | level | reply |\n|---|---|---|---|---|---|\n";
        page.extend(rows.iter().map(line));
    }
    page
}

fn line(row: &Row) -> String {
    let mut parameters: Vec<_> = row.parameters.split_whitespace().map(|name| format!("`{name}`")).collect();
    match row.input {
        Input::Strict => {}
        Input::Body => parameters.push("a body".to_owned()),
        Input::Lenient => parameters.push("ignores unknown ones".to_owned()),
    }
    let permission = match row.permission {
        Permission::Any(actions) => {
            actions.iter().map(|it| format!("`{}`", it.text())).collect::<Vec<_>>().join(" or ")
        }
        Permission::Root(_) => "root only".to_owned(),
        Permission::ByResource => "depends on the bucket or job".to_owned(),
    };
    let level = if row.level == FormatLevel::One { String::new() } else { row.level.number().to_string() };
    let reply = match row.reply {
        "()" => "`{}`".to_owned(),
        "Bytes" => "binary".to_owned(),
        name => format!("`{name}`"),
    };
    let request = format!("`{} /_esker/{}`", row.method, row.target);
    let cells = [request, parameters.join(", "), cell(row.summary.trim()), permission, level, reply];
    format!("| {} |\n", cells.join(" | "))
}

#[test]
fn the_page_of_the_http_api_is_what_the_code_says() {
    check("http-api.md", &page());
}
