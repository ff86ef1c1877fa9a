//! `esker mfa`: devices that show one-time codes, such as a phone with an authenticator app.

use crate::Error;
use crate::context::Context;
use crate::format::table;
use crate::report::{Format, Report};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use esker_client::{Client, Fields as _};
use esker_s3::encoding::encode;
use esker_s3::xml::Element;
use qrcode::QrCode;
use qrcode::render::unicode::Dense1x2;
use serde_json::json;
use std::io::{IsTerminal as _, Write as _, stdout};

/// Makes a device, and shows what an authenticator app needs.
pub(super) async fn add(cx: &Context, name: &str) -> Result<Report, Error> {
    let reply = cx.client.iam("CreateVirtualMFADevice", &[("VirtualMFADeviceName", name)]).await?;
    let device = reply.find("VirtualMFADevice").unwrap_or(&reply);
    let serial = device.field("SerialNumber");
    // Text in base 32, which travels in base 64 like all bytes.
    let secret = STANDARD.decode(device.field("Base32StringSeed")).unwrap_or_default();
    let secret = String::from_utf8_lossy(&secret);
    let link = format!("otpauth://totp/Esker:{}?secret={secret}&issuer=Esker", encode(name));
    let picture = if cx.format == Format::Text { picture(&link) } else { String::new() };
    let text = format!(
        "{picture}\n\
         Scan this with an authenticator app, or type in the secret, which is shown only now:\n\n  \
         {secret}\n\n\
         Then enable the device with two codes that it shows one after the other:\n\n  \
         esker mfa enable {name} CODE CODE\n\n\
         Its serial number is {serial}\n"
    );
    Ok(Report::new(text, &json!({ "device": name, "serialNumber": serial, "secret": secret, "url": link })))
}

/// A QR code for bright letters; empty if the text is too long for one. A terminal gets it at once instead, black on white
/// whatever its colours are.
fn picture(text: &str) -> String {
    let Ok(code) = QrCode::new(text) else { return String::new() };
    let mut picture = code.render::<Dense1x2>();
    if !stdout().is_terminal() {
        return picture.dark_color(Dense1x2::Light).light_color(Dense1x2::Dark).build();
    }
    // Written here, because escape sequences in a command's result are neutralised.
    for line in picture.build().lines() {
        let _ = writeln!(stdout(), "\x1b[30;107m{line}\x1b[0m");
    }
    String::new()
}

/// A device's serial number and, if it is enabled, whose it is.
struct Device {
    serial: String,
    enabled: String,
    /// Empty for root's.
    user: String,
}

async fn devices(client: &Client) -> Result<Vec<Device>, Error> {
    let of = |device: Element| Device {
        serial: device.field("SerialNumber").to_owned(),
        enabled: device.field("EnableDate").to_owned(),
        user: device.field("User/UserName").to_owned(),
    };
    Ok(client
        .iam_list("ListVirtualMFADevices", &[], "VirtualMFADevices")
        .await?
        .into_iter()
        .map(of)
        .collect())
}

/// The device that somebody means by its name or serial number.
async fn find(client: &Client, name: &str) -> Result<Device, Error> {
    let is_meant =
        |device: &Device| device.serial == name || device.serial.ends_with(&format!(":mfa/{name}"));
    let found = devices(client).await?.into_iter().find(is_meant);
    found.ok_or_else(|| Error::Usage(format!("there is no MFA device {name}")))
}

/// Enables a device for a user, or for whoever signs.
pub(super) async fn enable(
    client: &Client,
    name: &str,
    [first, second]: [&str; 2],
    user: Option<&str>,
) -> Result<Report, Error> {
    let device = find(client, name).await?;
    let mut parameters = vec![
        ("SerialNumber", &*device.serial),
        ("AuthenticationCode1", first),
        ("AuthenticationCode2", second),
    ];
    parameters.extend(user.map(|user| ("UserName", user)));
    client.iam("EnableMFADevice", &parameters).await?;
    let text = format!("{name} is enabled\n");
    Ok(Report::new(text, &json!({ "serialNumber": device.serial, "user": user, "enabled": true })))
}

pub(super) async fn list(client: &Client) -> Result<Report, Error> {
    let (mut rows, mut listed) = (table(&["SERIAL NUMBER", "OF", "ENABLED"]), Vec::new());
    for Device { serial, enabled, user } in devices(client).await? {
        let since = Some(enabled.as_str()).filter(|date| !date.is_empty());
        let user = since.map(|_| if user.is_empty() { "root" } else { user.as_str() });
        rows.add_row([serial.as_str(), user.unwrap_or("-"), since.unwrap_or("-")]);
        listed.push(
            json!({ "serialNumber": serial, "user": user, "enabled": since.is_some(), "enabledAt": since }),
        );
    }
    Ok(Report::new(format!("{rows}\n"), &json!({ "devices": listed })))
}

/// Removes a device, whether it is enabled or not.
pub(super) async fn remove(client: &Client, name: &str) -> Result<Report, Error> {
    let Device { serial, enabled, user } = find(client, name).await?;
    if !enabled.is_empty() {
        let mut parameters = vec![("SerialNumber", &*serial)];
        parameters.extend((!user.is_empty()).then_some(("UserName", &*user)));
        client.iam("DeactivateMFADevice", &parameters).await?;
    }
    client.iam("DeleteVirtualMFADevice", &[("SerialNumber", &*serial)]).await?;
    Ok(Report::new(format!("{name} is removed\n"), &json!({ "serialNumber": serial, "removed": true })))
}
