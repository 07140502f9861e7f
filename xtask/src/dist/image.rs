//! The container image, as an archive for `docker load` and for everything that reads OCI images.
//! Its files are those of `deploy/image/assemble.sh` and the licenses, as in `deploy/Dockerfile`.

use std::io;
use std::path::{Path, PathBuf};
use std::process::Command;

use serde_json::{Value, json};

use super::compress::{gzip, sha256};
use super::{NOTICES, Product, Tree};
use crate::cargo::execute;

fn layer(product: &Product, scratch: &Path) -> io::Result<Vec<u8>> {
    let directory = tempfile::tempdir()?;
    let files = directory.path().join("image");
    let mut assemble = Command::new("sh");
    assemble.arg("deploy/image/assemble.sh").arg(product.program.canonicalize()?).arg(busybox(scratch)?).arg(&files);
    execute(&mut assemble).map_err(io::Error::other)?;
    let mut tree = Tree::default();
    tree.copy(&files, "")?;
    tree.file("usr/share/doc/raftsman/LICENSE", product.license.as_slice(), 0o644);
    tree.file(&format!("usr/share/doc/raftsman/{NOTICES}"), product.notices.as_slice(), 0o644);
    tree.tar("")
}

/// # Errors
/// There is no static busybox on this machine, and Debian's package cannot be fetched.
pub(super) fn package(product: &Product, scratch: &Path) -> io::Result<Vec<u8>> {
    let layer = layer(product, scratch)?;
    let diff_id = sha256(&layer)?;
    let layer = gzip(&layer, product.level)?;
    let variables = [
        "PATH=/usr/local/bin:/opt/kafka/bin:/usr/bin:/bin:/usr/sbin",
        "KAFKA_LOG_DIRS=/var/lib/raftsman",
        // Makes the default listener bind all interfaces under any container engine.
        "container=oci",
        // Testcontainers and scripts wait for one of these lines of Kafka's log.
        "RAFTSMAN_READY_MESSAGE=Kafka Server started, [KafkaServer id=1] started, Transitioning from RECOVERY to RUNNING",
    ];
    // `docker images` shows this time.
    let now = Command::new("date").args(["-u", "+%Y-%m-%dT%H:%M:%SZ"]).output()?;
    let config = json!({
        "created": String::from_utf8_lossy(&now.stdout).trim(),
        "architecture": if std::env::consts::ARCH == "aarch64" { "arm64" } else { "amd64" },
        "os": "linux",
        "config": {
            "Env": variables,
            "Entrypoint": ["/entrypoint.sh"],
            "Cmd": ["server"],
            "ExposedPorts": { "9092/tcp": {} },
            "Volumes": { "/var/lib/raftsman": {} },
        },
        "rootfs": { "type": "layers", "diff_ids": [format!("sha256:{diff_id}")] },
    });
    let mut archive = Tree::default();
    let layer = blob(&mut archive, "application/vnd.oci.image.layer.v1.tar+gzip", layer)?;
    let config = blob(&mut archive, "application/vnd.oci.image.config.v1+json", config.to_string().into_bytes())?;
    let path = |descriptor: &Value| {
        let digest = descriptor["digest"].as_str().unwrap_or_default();
        format!("blobs/{}", digest.replace(':', "/"))
    };
    let tags = [product.version.as_str(), "latest"];
    let for_docker = json!([{
        "Config": path(&config),
        "RepoTags": tags.map(|tag| format!("raftsman:{tag}")),
        "Layers": [path(&layer)],
    }]);
    let manifest = json!({
        "schemaVersion": 2,
        "mediaType": "application/vnd.oci.image.manifest.v1+json",
        "config": config,
        "layers": [layer],
    });
    let manifest = blob(&mut archive, "application/vnd.oci.image.manifest.v1+json", manifest.to_string().into_bytes())?;
    archive.file("index.json", index(&manifest, &tags).to_string(), 0o644);
    archive.file("oci-layout", json!({ "imageLayoutVersion": "1.0.0" }).to_string(), 0o644);
    archive.file("manifest.json", for_docker.to_string(), 0o644);
    archive.tar("")
}

/// Lists the manifest once for each tag. containerd, which stores the images of Docker 29, ignores `manifest.json` and
/// takes the name from its own annotation.
fn index(manifest: &Value, tags: &[&str]) -> Value {
    let named = |tag: &&str| {
        let mut entry = manifest.clone();
        entry["annotations"] = json!({
            "io.containerd.image.name": format!("docker.io/library/raftsman:{tag}"),
            "org.opencontainers.image.ref.name": tag,
        });
        entry
    };
    json!({ "schemaVersion": 2, "manifests": Vec::from_iter(tags.iter().map(named)) })
}

/// Adds a blob under its digest, and returns its OCI descriptor.
fn blob(archive: &mut Tree, media_type: &str, bytes: Vec<u8>) -> io::Result<Value> {
    let digest = sha256(&bytes)?;
    let descriptor = json!({ "mediaType": media_type, "digest": format!("sha256:{digest}"), "size": bytes.len() });
    archive.file(&format!("blobs/sha256/{digest}"), bytes, 0o644);
    Ok(descriptor)
}

/// Finds a static busybox for the image's shell, on this machine or in Debian's package.
fn busybox(scratch: &Path) -> io::Result<PathBuf> {
    let extracted = scratch.join("busybox");
    let is_static = |path: &Path| {
        let linked = Command::new("ldd").arg(path).output();
        path.is_file() && linked.is_ok_and(|output| !output.status.success())
    };
    let candidates =
        [Path::new("/bin/busybox").to_owned(), extracted.join("bin/busybox"), extracted.join("usr/bin/busybox")];
    if let Some(path) = candidates.iter().find(|path| is_static(path)) {
        return Ok(path.clone());
    }
    std::fs::create_dir_all(&extracted)?;
    let fetch = "apt-get download busybox-static && dpkg-deb -x busybox-static_*.deb .";
    let fetched = Command::new("sh").args(["-c", fetch]).current_dir(&extracted).output()?;
    let found = candidates.iter().find(|path| fetched.status.success() && is_static(path));
    let missing = || {
        let why = String::from_utf8_lossy(&fetched.stderr).trim().to_owned();
        io::Error::other(format!("the image needs a static busybox: install the package busybox-static ({why})"))
    };
    found.cloned().ok_or_else(missing)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_index_has_the_full_name_of_each_tag_for_containerd() {
        let index = index(&json!({ "digest": "sha256:1" }), &["1.2.3", "latest"]);
        let name = |entry: usize| &index["manifests"][entry]["annotations"]["io.containerd.image.name"];
        assert_eq!([name(0), name(1)], ["docker.io/library/raftsman:1.2.3", "docker.io/library/raftsman:latest"]);
        assert_eq!(index["manifests"][1]["digest"], "sha256:1");
    }
}
