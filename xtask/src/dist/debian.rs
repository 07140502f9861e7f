//! The Debian package: an `ar` archive with the control files and the files to install.

use std::io;

use super::compress::gzip;
use super::{NOTICES, Product, Tree};

const SERVICE: &str = "\
[Unit]
Description=Raftsman, a Kafka broker
Documentation=man:raftsman(1)
After=network-online.target
Wants=network-online.target

[Service]
User=raftsman
ExecStart=/usr/bin/raftsman server /etc/raftsman/server.properties
Restart=on-failure
RestartSec=5
# Leaderships are moved first, which takes up to five seconds.
TimeoutStopSec=120
LimitNOFILE=100000
StateDirectory=raftsman
StateDirectoryMode=0750
ProtectSystem=full
PrivateTmp=true
# ProtectHome, ProtectSystem=strict and RestrictSUIDSGID would limit where log.dirs and keystores can be.
NoNewPrivileges=true
# For a port below 1024, set AmbientCapabilities=CAP_NET_BIND_SERVICE.
PrivateDevices=true
ProtectClock=true
ProtectControlGroups=true
ProtectHostname=true
ProtectKernelLogs=true
ProtectKernelModules=true
ProtectKernelTunables=true
ProtectProc=invisible
LockPersonality=true
MemoryDenyWriteExecute=true
RestrictAddressFamilies=AF_INET AF_INET6 AF_NETLINK AF_UNIX
RestrictNamespaces=true
RestrictRealtime=true
SystemCallArchitectures=native
SystemCallFilter=@system-service
# Optional: for zero-copy reads.
SystemCallFilter=mincore
SystemCallErrorNumber=EPERM

[Install]
WantedBy=multi-user.target
";

/// The first line of the hardening that a customized service may have to turn off. It ends with the section.
const FIRST_HARDENING: &str = "NoNewPrivileges=";

/// Returns a drop-in that turns that hardening off.
fn no_hardening() -> String {
    let lines = SERVICE.lines().skip_while(|line| !line.starts_with(FIRST_HARDENING)).take_while(|it| !it.is_empty());
    let settings = lines.filter(|line| !line.starts_with('#')).filter_map(|line| line.split_once('='));
    let mut resets: Vec<String> = settings
        .map(|(key, value)| match value {
            "true" => format!("{key}=false\n"),
            "invisible" => format!("{key}=default\n"),
            _ => format!("{key}=\n"),
        })
        .collect();
    resets.dedup();
    format!("# Turns off the hardening of raftsman.service.\n[Service]\n{}", resets.concat())
}

/// Creates the user, and restarts the service after an upgrade. The administrator starts it the
/// first time, after checking the advertised address.
const AFTER_INSTALLATION: &str = "\
#!/bin/sh
set -e
if [ \"$1\" = configure ]; then
    if ! getent passwd raftsman >/dev/null; then
        useradd --system --user-group --home-dir /var/lib/raftsman --no-create-home --shell /usr/sbin/nologin raftsman
    fi
    # The group does not exist yet when the file is unpacked. dpkg keeps the owner and mode of an existing file.
    find /etc/raftsman -maxdepth 1 -name server.properties -group root -perm 640 -exec chgrp raftsman {} +
    mkdir -p -m 750 /var/lib/raftsman
    chown raftsman:raftsman /var/lib/raftsman
    if [ -d /run/systemd/system ]; then
        systemctl daemon-reload
        systemctl try-restart raftsman.service
    fi
fi
";

const BEFORE_REMOVAL: &str = "\
#!/bin/sh
set -e
if [ \"$1\" = remove ] && [ -d /run/systemd/system ]; then
    systemctl disable --now raftsman.service
fi
";

pub(super) fn files(product: &Product) -> io::Result<Tree> {
    let mut tree = Tree::default();
    tree.file("usr/bin/raftsman", product.binary.as_slice(), 0o755);
    for tool in &product.tools {
        tree.link(&format!("usr/bin/{tool}"), "raftsman");
    }
    tree.file("etc/raftsman/server.properties", product.properties("/var/lib/raftsman")?, 0o640);
    tree.file("lib/systemd/system/raftsman.service", SERVICE, 0o644);
    tree.file("usr/share/raftsman/no-hardening.conf", no_hardening(), 0o644);
    tree.file("usr/share/man/man1/raftsman.1.gz", gzip(&product.manual, product.level)?, 0o644);
    tree.file("usr/share/bash-completion/completions/raftsman", product.completion("bash")?, 0o644);
    tree.file("usr/share/zsh/vendor-completions/_raftsman", product.completion("zsh")?, 0o644);
    tree.file("usr/share/fish/vendor_completions.d/raftsman.fish", product.completion("fish")?, 0o644);
    tree.file("usr/share/doc/raftsman/copyright", product.license.as_slice(), 0o644);
    tree.file(&format!("usr/share/doc/raftsman/{NOTICES}"), product.notices.as_slice(), 0o644);
    Ok(tree)
}

pub(super) fn package(product: &Product) -> io::Result<Vec<u8>> {
    let installed = files(product)?;
    let kib = installed.files().map(|(_, bytes, _)| bytes.len()).sum::<usize>().div_ceil(1024);
    let (version, architecture) = (&product.version, debian_architecture());
    let control = format!(
        "Package: raftsman\nVersion: {version}\nArchitecture: {architecture}\nMaintainer: Raftsman maintainers\n\
         Installed-Size: {kib}\nSection: net\nPriority: optional\nConflicts: kafka\n\
         Description: Kafka as one binary\n Broker, controller and tools, without a JVM and without ZooKeeper.\n"
    );
    let mut control_files = Tree::default();
    control_files.file("control", control, 0o644);
    control_files.file("conffiles", "/etc/raftsman/server.properties\n", 0o644);
    control_files.file("postinst", AFTER_INSTALLATION, 0o755);
    control_files.file("prerm", BEFORE_REMOVAL, 0o755);
    let mut archive = b"!<arch>\n".to_vec();
    member(&mut archive, "debian-binary", b"2.0\n");
    member(&mut archive, "control.tar.gz", &gzip(&control_files.tar("./")?, product.level)?);
    member(&mut archive, "data.tar.gz", &gzip(&installed.tar("./")?, product.level)?);
    Ok(archive)
}

pub(super) fn debian_architecture() -> &'static str {
    match std::env::consts::ARCH {
        "x86_64" => "amd64",
        "aarch64" => "arm64",
        other => other,
    }
}

fn member(archive: &mut Vec<u8>, name: &str, bytes: &[u8]) {
    archive.extend(format!("{name:<16}{:<12}{:<6}{:<6}{:<8}{:<10}`\n", 0, 0, 0, 100_644, bytes.len()).into_bytes());
    archive.extend(bytes);
    if bytes.len() % 2 == 1 {
        archive.push(b'\n');
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_drop_in_resets_only_the_new_hardening() {
        let text = no_hardening();
        assert!(text.contains("[Service]\nNoNewPrivileges=false\nPrivateDevices=false\n"), "{text}");
        assert!(text.ends_with("SystemCallArchitectures=\nSystemCallFilter=\nSystemCallErrorNumber=\n"), "{text}");
        assert!(!text.contains("ProtectSystem") && !text.contains("PrivateTmp"), "{text}");
    }
}
