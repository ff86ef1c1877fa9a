//! Replies and rows, byte for byte.

use super::world::{ALL, World};
use expect_test::{Expect, expect};

/// A document with a line for each element.
fn check(document: &str, expected: &Expect) {
    let lines = document.replace("><", ">\n<");
    expected.assert_eq(&(lines + "\n"));
}

// access 50, 51
#[test]
fn replies_have_the_form_of_aws() {
    let mut world = World::new();
    let create = "CreateUser UserName=anna Path=/team/ Tags.member.1.Key=k Tags.member.1.Value=v \
                  PermissionsBoundary=arn:aws:iam::aws:policy/AdministratorAccess";
    check(
        &world.by_root(create),
        &expect![[r#"
        <?xml version="1.0" encoding="UTF-8"?>
        <CreateUserResponse xmlns="https://iam.amazonaws.com/doc/2010-05-08/">
        <CreateUserResult>
        <User>
        <Path>/team/</Path>
        <UserName>anna</UserName>
        <UserId>AIDABBCDEEGHIJLLMNOO</UserId>
        <Arn>arn:aws:iam::111111111111:user/team/anna</Arn>
        <CreateDate>2026-06-01T12:00:00.000Z</CreateDate>
        <PermissionsBoundary>
        <PermissionsBoundaryType>PermissionsBoundaryPolicy</PermissionsBoundaryType>
        <PermissionsBoundaryArn>arn:aws:iam::aws:policy/AdministratorAccess</PermissionsBoundaryArn>
        </PermissionsBoundary>
        <Tags>
        <member>
        <Key>k</Key>
        <Value>v</Value>
        </member>
        </Tags>
        </User>
        </CreateUserResult>
        <ResponseMetadata>
        <RequestId>r-1</RequestId>
        </ResponseMetadata>
        </CreateUserResponse>
    "#]],
    );
    check(
        &world.by_root("ListUsers PathPrefix=/team/"),
        &expect![[r#"
        <?xml version="1.0" encoding="UTF-8"?>
        <ListUsersResponse xmlns="https://iam.amazonaws.com/doc/2010-05-08/">
        <ListUsersResult>
        <Users>
        <member>
        <Path>/team/</Path>
        <UserName>anna</UserName>
        <UserId>AIDABBCDEEGHIJLLMNOO</UserId>
        <Arn>arn:aws:iam::111111111111:user/team/anna</Arn>
        <CreateDate>2026-06-01T12:00:00.000Z</CreateDate>
        </member>
        </Users>
        <IsTruncated>false</IsTruncated>
        </ListUsersResult>
        <ResponseMetadata>
        <RequestId>r-1</RequestId>
        </ResponseMetadata>
        </ListUsersResponse>
    "#]],
    );
    check(
        &world.by_root("CreateAccessKey UserName=anna"),
        &expect![[r#"
        <?xml version="1.0" encoding="UTF-8"?>
        <CreateAccessKeyResponse xmlns="https://iam.amazonaws.com/doc/2010-05-08/">
        <CreateAccessKeyResult>
        <AccessKey>
        <UserName>anna</UserName>
        <AccessKeyId>AKIADBCDEGGHIJJLMNOM</AccessKeyId>
        <Status>Active</Status>
        <CreateDate>2026-06-01T12:00:00.000Z</CreateDate>
        <SecretAccessKey>EBESExcVFhcYGhobHB0dHwABAgAEBQYHCwkKCwwO</SecretAccessKey>
        </AccessKey>
        </CreateAccessKeyResult>
        <ResponseMetadata>
        <RequestId>r-1</RequestId>
        </ResponseMetadata>
        </CreateAccessKeyResponse>
    "#]],
    );
    check(
        &world.by_root(&format!("CreatePolicy PolicyName=p PolicyDocument={ALL}")),
        &expect![[r#"
        <?xml version="1.0" encoding="UTF-8"?>
        <CreatePolicyResponse xmlns="https://iam.amazonaws.com/doc/2010-05-08/">
        <CreatePolicyResult>
        <Policy>
        <PolicyName>p</PolicyName>
        <PolicyId>ANPAEBCDEBGHIJOLMNOL</PolicyId>
        <Arn>arn:aws:iam::111111111111:policy/p</Arn>
        <Path>/</Path>
        <AttachmentCount>0</AttachmentCount>
        <PermissionsBoundaryUsageCount>0</PermissionsBoundaryUsageCount>
        <IsAttachable>true</IsAttachable>
        <DefaultVersionId>v1</DefaultVersionId>
        <CreateDate>2026-06-01T12:00:00.000Z</CreateDate>
        <UpdateDate>2026-06-01T12:00:00.000Z</UpdateDate>
        </Policy>
        </CreatePolicyResult>
        <ResponseMetadata>
        <RequestId>r-1</RequestId>
        </ResponseMetadata>
        </CreatePolicyResponse>
    "#]],
    );
    check(
        &world.by_root(&format!("PutUserPolicy UserName=anna PolicyName=q PolicyDocument={ALL}")),
        &expect![[r#"
            <?xml version="1.0" encoding="UTF-8"?>
            <PutUserPolicyResponse xmlns="https://iam.amazonaws.com/doc/2010-05-08/">
            <ResponseMetadata>
            <RequestId>r-1</RequestId>
            </ResponseMetadata>
            </PutUserPolicyResponse>
        "#]],
    );
    check(
        &world.by_root("GetUserPolicy UserName=anna PolicyName=q"),
        &expect![[r#"
        <?xml version="1.0" encoding="UTF-8"?>
        <GetUserPolicyResponse xmlns="https://iam.amazonaws.com/doc/2010-05-08/">
        <GetUserPolicyResult>
        <UserName>anna</UserName>
        <PolicyName>q</PolicyName>
        <PolicyDocument>%7B%22Version%22%3A%222012-10-17%22%2C%22Statement%22%3A%7B%22Effect%22%3A%22Allow%22%2C%22Action%22%3A%22%2A%22%2C%22Resource%22%3A%22%2A%22%7D%7D</PolicyDocument>
        </GetUserPolicyResult>
        <ResponseMetadata>
        <RequestId>r-1</RequestId>
        </ResponseMetadata>
        </GetUserPolicyResponse>
    "#]],
    );
    check(
        &world.by_root("GetCallerIdentity"),
        &expect![[r#"
        <?xml version="1.0" encoding="UTF-8"?>
        <GetCallerIdentityResponse xmlns="https://sts.amazonaws.com/doc/2011-06-15/">
        <GetCallerIdentityResult>
        <Arn>arn:aws:iam::111111111111:root</Arn>
        <UserId>111111111111</UserId>
        <Account>111111111111</Account>
        </GetCallerIdentityResult>
        <ResponseMetadata>
        <RequestId>r-1</RequestId>
        </ResponseMetadata>
        </GetCallerIdentityResponse>
    "#]],
    );
    check(
        &world.by_root("GetAccountSummary"),
        &expect![[r#"
        <?xml version="1.0" encoding="UTF-8"?>
        <GetAccountSummaryResponse xmlns="https://iam.amazonaws.com/doc/2010-05-08/">
        <GetAccountSummaryResult>
        <SummaryMap>
        <entry>
        <key>Users</key>
        <value>1</value>
        </entry>
        <entry>
        <key>Groups</key>
        <value>0</value>
        </entry>
        <entry>
        <key>Roles</key>
        <value>0</value>
        </entry>
        <entry>
        <key>Policies</key>
        <value>1</value>
        </entry>
        <entry>
        <key>Providers</key>
        <value>0</value>
        </entry>
        <entry>
        <key>MFADevices</key>
        <value>0</value>
        </entry>
        <entry>
        <key>AccountMFAEnabled</key>
        <value>0</value>
        </entry>
        <entry>
        <key>AccountAccessKeysPresent</key>
        <value>1</value>
        </entry>
        <entry>
        <key>UsersQuota</key>
        <value>10000</value>
        </entry>
        <entry>
        <key>GroupsQuota</key>
        <value>1000</value>
        </entry>
        <entry>
        <key>RolesQuota</key>
        <value>1000</value>
        </entry>
        <entry>
        <key>PoliciesQuota</key>
        <value>1000</value>
        </entry>
        <entry>
        <key>GroupsPerUserQuota</key>
        <value>10</value>
        </entry>
        <entry>
        <key>AccessKeysPerUserQuota</key>
        <value>2</value>
        </entry>
        <entry>
        <key>VersionsPerPolicyQuota</key>
        <value>5</value>
        </entry>
        <entry>
        <key>AttachedPoliciesPerUserQuota</key>
        <value>20</value>
        </entry>
        <entry>
        <key>AttachedPoliciesPerGroupQuota</key>
        <value>20</value>
        </entry>
        <entry>
        <key>AttachedPoliciesPerRoleQuota</key>
        <value>20</value>
        </entry>
        <entry>
        <key>PolicySizeQuota</key>
        <value>6144</value>
        </entry>
        <entry>
        <key>UserPolicySizeQuota</key>
        <value>2048</value>
        </entry>
        <entry>
        <key>GroupPolicySizeQuota</key>
        <value>5120</value>
        </entry>
        <entry>
        <key>RolePolicySizeQuota</key>
        <value>10240</value>
        </entry>
        <entry>
        <key>AssumeRolePolicySizeQuota</key>
        <value>2048</value>
        </entry>
        </SummaryMap>
        </GetAccountSummaryResult>
        <ResponseMetadata>
        <RequestId>r-1</RequestId>
        </ResponseMetadata>
        </GetAccountSummaryResponse>
    "#]],
    );
}

/// What is stored once is read for ever: these texts may grow, but never change.
#[test]
fn rows_are_golden() {
    let mut world = World::new();
    for text in [
        "CreateUser UserName=Anna Path=/team/ Tags.member.1.Key=k Tags.member.1.Value=v",
        "CreateAccessKey UserName=Anna",
        "CreateGroup GroupName=staff",
        "AddUserToGroup GroupName=staff UserName=Anna",
        "AttachGroupPolicy GroupName=staff PolicyArn=arn:aws:iam::aws:policy/append-only",
        &format!("PutUserPolicy UserName=Anna PolicyName=Own PolicyDocument={ALL}"),
        &format!("CreatePolicy PolicyName=p Description=d PolicyDocument={ALL}"),
        &format!("CreateRole RoleName=r AssumeRolePolicyDocument={}", super::samples::trust("root")),
        "CreateOpenIDConnectProvider Url=https://id.test/realms/r ClientIDList.member.1=web",
    ] {
        world.by_root(text);
    }
    let rows = world.rows.iter().map(|(name, value)| format!("{name} {}\n", String::from_utf8_lossy(value)));
    expect![[r#"
        document/AIDABBCDEEGHIJLLMNOO/own {"version":1,"name":"Own","created":1780315200,"text":"{\"Version\":\"2012-10-17\",\"Statement\":{\"Effect\":\"Allow\",\"Action\":\"*\",\"Resource\":\"*\"}}"}
        document/ANPAHBCDECGHIJNLMNOI/v1 {"version":1,"name":"v1","created":1780315200,"text":"{\"Version\":\"2012-10-17\",\"Statement\":{\"Effect\":\"Allow\",\"Action\":\"*\",\"Resource\":\"*\"}}"}
        entity/AGPADBCDEGGHIJJLMNOM {"version":1,"id":"AGPADBCDEGGHIJJLMNOM","arn":"arn:aws:iam::111111111111:group/staff","created":1780315200,"policies":["ANPAESKERAPPENDONLY"],"details":{"group":{}}}
        entity/AIDABBCDEEGHIJLLMNOO {"version":1,"id":"AIDABBCDEEGHIJLLMNOO","arn":"arn:aws:iam::111111111111:user/team/Anna","created":1780315200,"tags":[["k","v"]],"details":{"user":{"groups":["AGPADBCDEGGHIJJLMNOM"]}}}
        entity/ANPAHBCDECGHIJNLMNOI {"version":1,"id":"ANPAHBCDECGHIJNLMNOI","arn":"arn:aws:iam::111111111111:policy/p","created":1780315200,"details":{"policy":{"description":"d","current":1,"latest":1,"updated":1780315200}}}
        entity/AOPAJBCDEMGHIJDLMNOG {"version":1,"id":"AOPAJBCDEMGHIJDLMNOG","arn":"arn:aws:iam::111111111111:oidc-provider/id.test/realms/r","created":1780315200,"details":{"provider":{"clients":["web"],"thumbprints":[]}}}
        entity/AROAIBCDENGHIJCLMNOH {"version":1,"id":"AROAIBCDENGHIJCLMNOH","arn":"arn:aws:iam::111111111111:role/r","created":1780315200,"details":{"role":{"trust":"{\"Version\":\"2012-10-17\",\"Statement\":{\"Effect\":\"Allow\",\"Principal\":{\"AWS\":\"arn:aws:iam::111111111111:root\"},\"Action\":\"sts:*\"}}","description":null,"session_seconds_max":3600}}}
        key/AKIACBCDEHGHIJILMNON {"version":1,"user":"AIDABBCDEEGHIJLLMNOO","created":1780315200,"status":"Active","secret":"EBEQExQVFhUYGRobHh0eH55pp6F9/FQiQY9Dh0U130m8ow5/Z/CgrPaq9+beE49SnSdf1XCwKY0dAqchq6Cj/BYHb+qSK+aq"}
    "#]].assert_eq(&rows.collect::<String>());
}

#[test]
fn level_4_records_the_use_of_a_key_once_an_hour() {
    let mut world = World::new();
    world.user("anna", None);
    let record = |world: &World, seconds: u64| {
        let key = world.directory.access_key("AKIACBCDEHGHIJILMNON").expect("anna's");
        key.record(&crate::KeyUse::new(world.now.plus_millis(seconds * 1000), "s3"))
    };
    let change = record(&world, 0).expect("the first use");
    let row = String::from_utf8_lossy(change.1.as_ref().expect("a row"));
    assert!(row.ends_with(r#"","used":{"at":1780315200,"service":"s3"}}"#), "{row}");
    world.directory.apply(9, [change]).expect("it can be read");
    assert!(record(&world, 3_599).is_none() && record(&world, 3_600).is_some());

    let in_a_jump = record(&world, 100_000).expect("a later use");
    world.directory.apply(10, [in_a_jump]).expect("it can be read");
    assert!(record(&world, 90_000).is_none() && record(&world, 0).is_some());
}

#[test]
fn sessions_of_roles_are_golden() {
    let level_3 =
        r#"{"role":{"id":"AROAIBCDENGHIJCLMNOH","session":"s","tags":[["k","v"]],"source_identity":"i"}}"#;
    let level_4 = r#"{"role":{"id":"AROAIBCDENGHIJCLMNOH","session":"s","provider":"p","claims":[["id.test:sub","a"]]}}"#;
    for text in [level_3, level_4] {
        let whose: crate::session::Whose = serde_json::from_str(text).expect(text);
        assert_eq!(serde_json::to_string(&whose).expect(text), text);
    }
}
