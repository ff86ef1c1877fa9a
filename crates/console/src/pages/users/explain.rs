//! May a user do an action on a resource? IAM's simulator answers, with the code that decides real requests.

use crate::context::{Context, Params};
use crate::failure::Result;
use crate::store::Fields as _;
use crate::view::{card, hidden, layout};
use esker_access::Action;
use esker_s3::request::view::SEPARATOR;
use esker_s3::xml::Element;
use esker_types::BucketName;
use maud::{Html, html};

const S3_ARN: &str = "arn:aws:s3:::";

pub(super) async fn show(cx: &Context<'_>, users: &[Element]) -> Html {
    let answer = match cx.params.get("who") {
        Some(who) => answer(cx, who).await.unwrap_or_else(|failure| layout::alert(&failure)),
        None => Html::default(),
    };
    let content = html! {
        div.body.stack {
            form.inline action="/ui/users" {
                @for name in ["after", "from"] { @if let Some(value) = cx.params.get(name) { (hidden(name, value)) } }
                label.grow { "May" select name="who" {
                    @for user in users {
                        option value=(user.field("Arn")) selected[user.field("Arn") == cx.params.text("who")] {
                            (user.field("UserName"))
                        }
                    }
                } }
                label.grow {
                    "do" input name="what" list="actions" required placeholder="s3:GetObject" value=(cx.params.text("what"));
                }
                label.grow {
                    "on" input name="resource" required placeholder="bucket/key" value=(cx.params.text("resource"));
                }
                button id="check" { "Check" }
                datalist id="actions" { @for action in Action::ALL { option value=(action.text()) {} } }
            }
            (answer)
        }
    };
    card("Check a permission", "", &content)
}

/// What the form asks about, with the prefixes that people leave out.
pub(crate) fn action_and_resource(params: &Params) -> Result<(String, String)> {
    let action = match params.required("what")?.trim() {
        action if action.contains(':') => action.to_owned(),
        action => format!("s3:{action}"),
    };
    let resource = match params.required("resource")? {
        resource if resource == "*" || resource.starts_with("arn:") => resource.to_owned(),
        resource => format!("{S3_ARN}{}", resource.trim_start_matches("s3://")),
    };
    Ok((action, resource))
}

async fn answer(cx: &Context<'_>, who: &str) -> Result<Html> {
    let (action, resource) = action_and_resource(&cx.params)?;
    let bucket = resource
        .strip_prefix(S3_ARN)
        .and_then(|name| name.split('/').next()?.split(SEPARATOR).next())
        .filter(|name| BucketName::parse(name).is_ok());
    let policy = match bucket {
        Some(bucket) => cx.store.configuration(bucket, "policy").await,
        None => Ok(None),
    };
    let mut question = vec![
        ("PolicySourceArn", who),
        ("ActionNames.member.1", &action),
        ("ResourceArns.member.1", &resource),
    ];
    if let Ok(Some(policy)) = &policy {
        question.push(("ResourcePolicy", policy));
    }
    let result = cx
        .store
        .iam("SimulatePrincipalPolicy", &question)
        .await?
        .into_child("EvaluationResults")
        .into_child("member");
    let (class, verdict, verb) = match result.field("EvalDecision") {
        "allowed" => ("notice good", "Yes: ", " allows it."),
        "explicitDeny" => ("notice bad", "No: ", " denies it."),
        _ => ("notice bad", "No: ", "."),
    };
    Ok(html! {
        div class=(class) data-announce {
            p {
                strong { (verdict) }
                (result.field("EskerReason").replace("identity-based ", "").replace("arn:aws:iam::aws:policy/", "")) (verb)
                @if let Some(open) = result.optional("EskerStillAllowed") {
                    " " (open) " is still allowed: S3 requests for versions succeed, also for the current one."
                }
                @if let Err(failure) = &policy { " The bucket’s own policy was not considered: " (failure.message) }
            }
        }
    })
}
