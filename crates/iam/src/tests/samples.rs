//! Values for the parameters of any call.

use super::world::{ACCOUNT, ALL};
use crate::Service;
use crate::operation::{On, Operation};

/// A call with all its parameters. Each `pick` chooses one of few names, so that calls meet what others made.
pub(super) fn sample(operation: &Operation, mut pick: impl FnMut(usize) -> usize) -> String {
    let mut text = operation.name().to_owned();
    for parameter in operation.parameters() {
        let mut one_of = |values: &[&str]| values[pick(values.len())].to_owned();
        let value = match parameter {
            "UserName" => one_of(&["anna", "Bob", "bob"]),
            "NewUserName" => one_of(&["anna", "ANNA", "carl"]),
            "GroupName" | "NewGroupName" => one_of(&["staff", "guests"]),
            "RoleName" => one_of(&["reader", "Writer"]),
            "PolicyName" => one_of(&["p", "q"]),
            "PolicyArn" | "PermissionsBoundary" => one_of(&[
                &format!("arn:aws:iam::{ACCOUNT}:policy/p"),
                &format!("arn:aws:iam::{ACCOUNT}:policy/q"),
                "arn:aws:iam::aws:policy/AmazonS3ReadOnlyAccess",
            ]),
            "PolicySourceArn" => format!("arn:aws:iam::{ACCOUNT}:user/anna"),
            "RoleArn" => format!("arn:aws:iam::{ACCOUNT}:role/reader"),
            "OpenIDConnectProviderArn" => format!("arn:aws:iam::{ACCOUNT}:oidc-provider/id.test"),
            "AccountName" => one_of(&["shop", "lab"]),
            "Url" => "https://id.test".to_owned(),
            "AssumeRolePolicyDocument" => trust(&one_of(&["user/anna", "root"])),
            "PolicyDocument" if operation.name() == "UpdateAssumeRolePolicy" => trust("root"),
            "PolicyDocument" | "Policy" => ALL.to_owned(),
            "VirtualMFADeviceName" => "phone".to_owned(),
            "SerialNumber" if operation.service() == Service::Iam => {
                format!("arn:aws:iam::{ACCOUNT}:mfa/phone")
            }
            "AuthenticationCode1" | "AuthenticationCode2" => "123456".to_owned(),
            "VersionId" => one_of(&["v1", "v2", "v3"]),
            "SetAsDefault" | "Cascade" | "Service" => one_of(&["true", "false"]),
            "Status" => one_of(&["Active", "Inactive"]),
            "DurationSeconds" | "MaxSessionDuration" => "3600".to_owned(),
            "RoleSessionName" | "SourceIdentity" | "Name" => "sam".to_owned(),
            "SecretAccessKey" => "12345678".to_owned(),
            "ClientID" => one_of(&["web", "cli"]),
            // What is in lists, or can be left out.
            _ => {
                text += &match parameter {
                    "Tags" => {
                        format!(" Tags.member.1.Key={} Tags.member.1.Value=x", one_of(&["team", "TEAM", "k"]))
                    }
                    "TagKeys" => format!(" TagKeys.member.1={}", one_of(&["team", "k"])),
                    "ActionNames" => " ActionNames.member.1=s3:GetObject".to_owned(),
                    "ThumbprintList" => format!(" ThumbprintList.member.1={}", "a".repeat(40)),
                    _ => continue,
                };
                continue;
            }
        };
        text += &format!(" {parameter}={value}");
    }
    text
}

/// A trust policy for somebody in the account.
pub(super) fn trust(principal: &str) -> String {
    format!(
        r#"{{"Version":"2012-10-17","Statement":{{"Effect":"Allow","Principal":{{"AWS":"arn:aws:iam::{ACCOUNT}:{principal}"}},"Action":"sts:*"}}}}"#
    )
}

/// Whether a call works without any permission.
pub(super) fn is_free(operation: &Operation) -> bool {
    operation.on == On::Nothing
}
