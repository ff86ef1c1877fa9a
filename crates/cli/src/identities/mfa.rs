//! `esker mfa`: devices that show one-time codes, such as a phone with an authenticator app.

use crate::format::table;
use crate::iam::{Iam, IamError, child, text_of};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use esker_s3::encoding::encode;
use esker_s3::xml::Element;
use qrcode::QrCode;
use qrcode::render::unicode::Dense1x2;
use std::io::{IsTerminal as _, Write as _, stdout};

/// Makes a device, and shows what an authenticator app needs.
pub(super) async fn add(iam: &Iam, name: &str) -> Result<String, IamError> {
    let reply = iam.call("CreateVirtualMFADevice", &[("VirtualMFADeviceName", name)]).await?;
    let device = child(&reply, "VirtualMFADevice").unwrap_or(&reply);
    let serial = text_of(device, "SerialNumber");
    // Text in base 32, which travels in base 64 like all bytes.
    let secret = STANDARD.decode(text_of(device, "Base32StringSeed")).unwrap_or_default();
    let secret = String::from_utf8_lossy(&secret);
    let link = format!("otpauth://totp/Esker:{}?secret={secret}&issuer=Esker", encode(name));
    Ok(format!(
        "{}\n\
         Scan this with an authenticator app, or type in the secret, which is shown only now:\n\n  \
         {secret}\n\n\
         Then enable the device with two codes that it shows one after the other:\n\n  \
         esker mfa enable {name} CODE CODE\n\n\
         Its serial number is {serial}\n",
        picture(&link)
    ))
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

async fn devices(iam: &Iam) -> Result<Vec<Device>, IamError> {
    let of = |device: Element| Device {
        serial: text_of(&device, "SerialNumber"),
        enabled: text_of(&device, "EnableDate"),
        user: child(&device, "User").map(|user| text_of(user, "UserName")).unwrap_or_default(),
    };
    Ok(iam.list("ListVirtualMFADevices", &[], "VirtualMFADevices").await?.into_iter().map(of).collect())
}

/// The device that somebody means by its name or serial number.
async fn find(iam: &Iam, name: &str) -> Result<Device, IamError> {
    let is_meant =
        |device: &Device| device.serial == name || device.serial.ends_with(&format!(":mfa/{name}"));
    let found = devices(iam).await?.into_iter().find(is_meant);
    found.ok_or_else(|| IamError::Usage(format!("there is no MFA device {name}")))
}

/// Enables a device for a user, or for whoever signs.
pub(super) async fn enable(
    iam: &Iam,
    name: &str,
    [first, second]: [&str; 2],
    user: Option<&str>,
) -> Result<String, IamError> {
    let device = find(iam, name).await?;
    let mut parameters = vec![
        ("SerialNumber", &*device.serial),
        ("AuthenticationCode1", first),
        ("AuthenticationCode2", second),
    ];
    parameters.extend(user.map(|user| ("UserName", user)));
    iam.call("EnableMFADevice", &parameters).await?;
    Ok(format!("{name} is enabled\n"))
}

pub(super) async fn list(iam: &Iam) -> Result<String, IamError> {
    let mut rows = table(&["SERIAL NUMBER", "OF", "ENABLED"]);
    for Device { serial, enabled, user } in devices(iam).await? {
        let (user, enabled) = match (user.is_empty(), enabled.is_empty()) {
            (_, true) => ("-".to_owned(), "-".to_owned()),
            (true, false) => ("root".to_owned(), enabled),
            (false, false) => (user, enabled),
        };
        rows.add_row([serial, user, enabled]);
    }
    Ok(format!("{rows}\n"))
}

/// Removes a device, whether it is enabled or not.
pub(super) async fn remove(iam: &Iam, name: &str) -> Result<String, IamError> {
    let Device { serial, enabled, user } = find(iam, name).await?;
    if !enabled.is_empty() {
        let mut parameters = vec![("SerialNumber", &*serial)];
        parameters.extend((!user.is_empty()).then_some(("UserName", &*user)));
        iam.call("DeactivateMFADevice", &parameters).await?;
    }
    iam.call("DeleteVirtualMFADevice", &[("SerialNumber", &*serial)]).await?;
    Ok(format!("{name} is removed\n"))
}
