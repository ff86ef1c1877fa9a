//! The forms of IAM and STS calls, one on each line, which root makes one after the other.

use crate::identities::{DIRECTORY, ROLE, answer_in};
use crate::leaves::{is_xml, leaves};
use esker_iam::{ApiError, Call, Caller};

const CALLS_MAX: usize = 12;
const POLICY: &str =
    r#"{"Version":"2012-10-17","Statement":{"Effect":"Allow","Action":"s3:*","Resource":"*"}}"#;

/// The lives of a user, a policy and a role.
pub fn seeds() -> Vec<Vec<u8>> {
    let policy = "arn:aws:iam::111111111111:policy/p";
    let lives = [
        format!(
            "Action=CreateUser&UserName=u&Path=/a/&Tags.member.1.Key=k&Tags.member.1.Value=v\n\
             Action=CreateAccessKey&UserName=u\nAction=PutUserPolicy&UserName=u&PolicyName=p&PolicyDocument={POLICY}\n\
             Action=CreateGroup&GroupName=g\nAction=AddUserToGroup&GroupName=g&UserName=u\n\
             Action=UpdateUser&UserName=u&NewUserName=v\nAction=GetUser&UserName=v\nAction=ListUsers&MaxItems=1"
        ),
        format!(
            "Action=CreatePolicy&PolicyName=p&Description=d&PolicyDocument={POLICY}\n\
             Action=CreatePolicyVersion&PolicyArn={policy}&SetAsDefault=true&PolicyDocument={POLICY}\n\
             Action=AttachRolePolicy&RoleName=reader&PolicyArn={policy}\n\
             Action=DeletePolicyVersion&PolicyArn={policy}&VersionId=v1\nAction=GetPolicy&PolicyArn={policy}"
        ),
        format!(
            "Action=UpdateRole&RoleName=reader&Description=d&MaxSessionDuration=7200\nAction=GetRole&RoleName=reader\n\
             Action=SimulatePrincipalPolicy&PolicySourceArn={ROLE}&ActionNames.member.1=s3:GetObject\
             &ResourceArns.member.1=arn:aws:s3:::bucket/k\nAction=GetSessionToken&DurationSeconds=900"
        ),
    ];
    lives.map(String::into_bytes).to_vec()
}

/// Makes the calls.
pub fn run(data: &[u8]) {
    refusals(data);
}

fn refusals(data: &[u8]) -> Vec<ApiError> {
    let (mut directory, mut refusals) = (DIRECTORY.clone(), Vec::new());
    let root = Caller::root(directory.first_account().clone());
    for form in data.split(|byte| *byte == b'\n').take(CALLS_MAX) {
        let document = match Call::parse(form).and_then(|call| answer_in(&directory, &root, &call)) {
            Ok(answer) => {
                // A row that the directory refuses would shut every user out.
                directory.apply(directory.version() + 1, answer.changes).expect("its changes fit");
                answer.document
            }
            Err(error) => {
                let document = error.document("1");
                refusals.push(error);
                document
            }
        };
        assert!(leaves(&document).iter().all(|(_, text)| text.chars().all(is_xml)), "{document:?}");
    }
    refusals
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_call_of_the_seeds_succeeds() {
        let refused: Vec<_> = seeds().iter().flat_map(|seed| refusals(seed)).collect();
        assert!(refused.is_empty(), "{refused:?}");
    }
}
