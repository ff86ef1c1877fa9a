//! What a website configuration accepts, and where it sends a visit.

use super::*;
use crate::xml::read::website_configuration;
use proptest::prelude::*;

const INDEX: &str = "<IndexDocument><Suffix>index.html</Suffix></IndexDocument>";

fn read(content: &str) -> Result<WebsiteConfiguration, S3Error> {
    website_configuration(format!("<WebsiteConfiguration>{content}</WebsiteConfiguration>").as_bytes())
}

fn with_rules(rules: &[(&str, &str)]) -> String {
    let rule = |(condition, redirect): &(&str, &str)| {
        let condition =
            if condition.is_empty() { String::new() } else { format!("<Condition>{condition}</Condition>") };
        format!("<RoutingRule>{condition}<Redirect>{redirect}</Redirect></RoutingRule>")
    };
    format!("{INDEX}<RoutingRules>{}</RoutingRules>", rules.iter().map(rule).collect::<String>())
}

fn visit(key: &str) -> Visit<'_> {
    Visit { protocol: "http", host: "site.test:81", key, query: "q=1" }
}

// websites 1, 6
#[test]
fn the_first_rule_that_applies_redirects_and_all_are_read_back() {
    let configuration = read(&with_rules(&[
        ("<KeyPrefixEquals>docs/</KeyPrefixEquals>", "<ReplaceKeyPrefixWith>manual/</ReplaceKeyPrefixWith>"),
        ("<KeyPrefixEquals>v1/</KeyPrefixEquals>", "<ReplaceKeyPrefixWith/>"),
        (
            "<KeyPrefixEquals>d</KeyPrefixEquals>",
            "<HostName>b.test</HostName><HttpRedirectCode>307</HttpRedirectCode><Protocol>https</Protocol>\
             <ReplaceKeyWith>gone.html</ReplaceKeyWith>",
        ),
        (
            "<HttpErrorCodeReturnedEquals>404</HttpErrorCodeReturnedEquals>",
            "<ReplaceKeyPrefixWith>#!/</ReplaceKeyPrefixWith>",
        ),
    ]));
    let configuration = configuration.unwrap();
    assert_eq!(website_configuration(configuration.to_xml().as_bytes()).unwrap(), configuration);
    let WebsiteConfiguration::Site(site) = configuration else { panic!("it has an index") };
    for (key, failure, expected) in [
        ("docs/a b", None, Some("301 http://site.test:81/manual/a%20b?q=1")),
        ("v1/a", None, Some("301 http://site.test:81/a?q=1")),
        ("draft", None, Some("307 https://b.test/gone.html?q=1")),
        ("app/cart", None, None),
        ("app/cart", Some(StatusCode::FORBIDDEN), None),
        ("app/cart", Some(StatusCode::NOT_FOUND), Some("301 http://site.test:81/#!/app/cart")),
    ] {
        let redirect = site.route(&visit(key), failure);
        assert_eq!(redirect.map(|to| format!("{} {}", to.status.as_u16(), to.location)).as_deref(), expected);
    }
}

// websites 1
#[test]
fn a_mistake_is_named() {
    let all = "<RedirectAllRequestsTo><HostName>a.test</HostName></RedirectAllRequestsTo>";
    assert_eq!(website_configuration(read(all).unwrap().to_xml().as_bytes()), read(all));
    for (content, why) in [
        (String::new(), "IndexDocument"),
        (format!("{all}{INDEX}"), "can't be combined"),
        (all.replace("a.test", "https://a.test"), "a host name"),
        (INDEX.replace("index.html", "a/index.html"), "slash"),
        (format!("{INDEX}<ErrorDocument><Key/></ErrorDocument>"), "ErrorDocument"),
        (with_rules(&[("", "")]), "<Redirect> is empty"),
        (with_rules(&[("", "<Protocol>ftp</Protocol>")]), "http or https"),
        (with_rules(&[("", "<HttpRedirectCode>200</HttpRedirectCode>")]), "301"),
        (with_rules(&[("", "<ReplaceKeyWith>a</ReplaceKeyWith><ReplaceKeyPrefixWith/>")]), "not both"),
        (
            with_rules(&[("<Prefix>a</Prefix>", "<Protocol>https</Protocol>")]),
            "can't contain <Prefix> (rule 1)",
        ),
        (with_rules(&[("", "<Protocol>https</Protocol>"); 51]), "1 to 50"),
    ] {
        let error = read(&content).expect_err(&content);
        assert!(error.message.contains(why), "{content}: {error}");
    }
}

// websites 2
#[test]
fn the_longer_domain_decides_between_s3_and_a_website() {
    let s3 = Hosting { domains: vec!["s3.example.com".into(), "example.net".into()] };
    let hosts = WebsiteHosts::new(vec!["example.com".into(), "web.example.net".into()]);
    for (host, beside, alone) in [
        ("Blog.example.com.:9000", Some("blog"), "blog"),
        ("a.b.web.example.net", Some("a.b"), "a.b"),
        ("s3.example.com", None, "s3"),
        ("blog.s3.example.com", None, "blog.s3"),
        ("WWW.example.org:80", None, "www.example.org"),
        ("example.com", None, "example.com"),
    ] {
        assert_eq!((hosts.beside_s3(host, &s3).as_deref(), &*hosts.alone(host)), (beside, alone), "{host}");
    }
}

proptest! {
    // websites 5
    #[test]
    fn no_path_redirects_to_another_host(key in "[/\\\\@:a.\r\n\t ]{1,8}") {
        let folder = visit(&key).as_folder().location;
        prop_assert!(!folder[1..].starts_with(['/', '\\']) && folder.bytes().all(|byte| byte.is_ascii_graphic()));
        prop_assert!(visit(&key).moved(None, "b.test").location.starts_with("http://b.test/"));
    }
}
