//! The Python wheel: a zip archive that installs the program into the environment's `bin`.

use std::io::{self, Cursor, Write};

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use zip::write::SimpleFileOptions;
use zip::{CompressionMethod, DateTime, ZipWriter};

use super::compress::sha256;
use super::{NOTICES, Product};

pub(super) fn name(version: &str) -> String {
    // The program is linked statically, so it runs on systems with glibc and with musl.
    let architecture = std::env::consts::ARCH;
    format!("raftsman-{version}-py3-none-manylinux_2_17_{architecture}.musllinux_1_1_{architecture}.whl")
}

pub(super) fn package(product: &Product) -> io::Result<Vec<u8>> {
    let version = &product.version;
    let dist_info = format!("raftsman-{version}.dist-info");
    let metadata = format!(
        "Metadata-Version: 2.1\nName: raftsman\nVersion: {version}\nSummary: Kafka as one binary: broker, controller and \
         tools\nLicense: Apache-2.0\nRequires-Python: >=3.8\n"
    );
    let tags = name(version);
    let platforms = tags.trim_end_matches(".whl").rsplit('-').next().unwrap_or_default().split('.');
    let tags: String = platforms.map(|platform| format!("Tag: py3-none-{platform}\n")).collect();
    let wheel = format!("Wheel-Version: 1.0\nGenerator: cargo xtask dist\nRoot-Is-Purelib: false\n{tags}");
    let files: [(String, &[u8], u32); 5] = [
        (format!("raftsman-{version}.data/scripts/raftsman"), &product.binary, 0o755),
        (format!("{dist_info}/METADATA"), metadata.as_bytes(), 0o644),
        (format!("{dist_info}/WHEEL"), wheel.as_bytes(), 0o644),
        (format!("{dist_info}/LICENSE"), &product.license, 0o644),
        (format!("{dist_info}/{NOTICES}"), &product.notices, 0o644),
    ];
    let mut record = String::new();
    for (name, bytes, _) in &files {
        record.push_str(&format!("{name},sha256={},{}\n", base64_digest(bytes)?, bytes.len()));
    }
    record.push_str(&format!("{dist_info}/RECORD,,\n"));
    let options = SimpleFileOptions::default()
        .compression_method(CompressionMethod::Deflated)
        .compression_level(Some(product.level.level().into()))
        .last_modified_time(DateTime::default());
    let mut archive = ZipWriter::new(Cursor::new(Vec::new()));
    for (name, bytes, mode) in files.into_iter().chain([(format!("{dist_info}/RECORD"), record.as_bytes(), 0o644)]) {
        archive.start_file(name, options.unix_permissions(mode))?;
        archive.write_all(bytes)?;
    }
    Ok(archive.finish()?.into_inner())
}

fn base64_digest(bytes: &[u8]) -> io::Result<String> {
    let digits = sha256(bytes)?;
    let byte = |at: usize| u8::from_str_radix(&digits[at..at + 2], 16).map_err(io::Error::other);
    let digest = (0..digits.len()).step_by(2).map(byte).collect::<io::Result<Vec<u8>>>()?;
    Ok(URL_SAFE_NO_PAD.encode(digest))
}
