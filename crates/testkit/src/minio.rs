use std::fs::File;
use std::net::{Ipv4Addr, SocketAddr};
use std::path::PathBuf;
use std::process::{Child, Command, Stdio};

use raftsman_tls::{CertificateAuthority, days_from_now};
use rustix::process::Signal;
use tempfile::TempDir;

use crate::{Need, WAIT_TIMEOUT, free_ports, installed_clients, require, signal_process, wait_until};

/// An S3 server on a loopback address, with the empty bucket [`Minio::BUCKET`].
pub struct Minio {
    address: SocketAddr,
    process: Option<Child>,
    directory: TempDir,
}

impl Minio {
    pub const BUCKET: &str = "tier";
    pub const KEY_ID: &str = "test-key";
    pub const SECRET_KEY: &str = "test-secret";
    pub const KMS_KEY_ID: &str = "test-kms-key";

    /// Needs [`Need::Minio`].
    pub fn start() -> Minio {
        Minio::start_with(&[])
    }

    /// The bucket has Object Lock: for a day, nobody can delete or replace a version of an object.
    pub fn start_locked() -> Minio {
        let minio = Minio::start_with(&["-H", "x-amz-bucket-object-lock-enabled: true"]);
        let rule = "<ObjectLockConfiguration><ObjectLockEnabled>Enabled</ObjectLockEnabled><Rule><DefaultRetention>\
                    <Mode>COMPLIANCE</Mode><Days>1</Days></DefaultRetention></Rule></ObjectLockConfiguration>";
        assert!(minio.request("?object-lock=", &["--request", "PUT", "--data-binary", rule]), "MinIO rejects the lock");
        minio
    }

    fn start_with(bucket_headers: &[&str]) -> Minio {
        require(&[Need::Minio]);
        // On an address of its own, no other process takes the port of a server that is stopped.
        let [_, _, high, low] = std::process::id().to_be_bytes();
        let [address] = free_ports(Ipv4Addr::new(127, 255, high, low.clamp(1, 254)));
        let mut minio =
            Minio { address, process: None, directory: TempDir::new().expect("a temporary folder can be made") };
        minio.restart();
        wait_until("MinIO to make the bucket", WAIT_TIMEOUT, || {
            minio.request("", &[&["--request", "PUT"], bucket_headers].concat())
        });
        minio
    }

    /// The settings with which a node or `raftsman restore` uses the bucket.
    pub fn settings(&self) -> Vec<(String, String)> {
        [
            ("remote.log.storage.system.enable", "true".to_owned()),
            ("remote.storage.url", format!("s3://{}/cluster", Minio::BUCKET)),
            ("remote.storage.endpoint", self.endpoint()),
            ("remote.storage.credentials", "static".to_owned()),
            ("remote.storage.access.key.id", Minio::KEY_ID.to_owned()),
            ("remote.storage.secret.key", Minio::SECRET_KEY.to_owned()),
        ]
        .map(|(key, value)| (key.to_owned(), value))
        .into()
    }

    pub fn address(&self) -> SocketAddr {
        self.address
    }

    /// Restarts the server with TLS, and returns the file with its authority's certificate.
    pub fn switch_to_tls(&mut self) -> PathBuf {
        let authority = CertificateAuthority::create("minio", days_from_now(1)).expect("an authority can be made");
        let issued = authority.issue("store", &[&self.address.ip().to_string()], days_from_now(1));
        let (issued, directory) = (issued.expect("a certificate can be made"), self.directory.path().join("certs"));
        std::fs::create_dir_all(&directory).expect("the folder can be made");
        for (path, text) in [
            (directory.join("public.crt"), issued.certificate_pem),
            (directory.join("private.key"), issued.key_pem),
            (self.ca_file(), authority.certificate_pem().to_owned()),
        ] {
            std::fs::write(path, text).expect("the file can be written");
        }
        self.restart();
        self.ca_file()
    }

    fn ca_file(&self) -> PathBuf {
        self.directory.path().join("authority.pem")
    }

    fn endpoint(&self) -> String {
        format!("{}://{}", if self.ca_file().exists() { "https" } else { "http" }, self.address)
    }

    /// Requests get no response until [`Minio::resume`].
    pub fn pause(&self) {
        signal_process(self.process.as_ref().expect("MinIO runs").id(), Signal::STOP);
    }

    pub fn resume(&self) {
        signal_process(self.process.as_ref().expect("MinIO runs").id(), Signal::CONT);
    }

    /// Kills the server, so that connections are refused. Its objects stay.
    pub fn stop(&mut self) {
        if let Some(mut process) = self.process.take() {
            // These fail if it has ended already.
            let _ = process.kill();
            let _ = process.wait();
        }
    }

    /// Starts the server at the same address, and waits until it serves requests.
    pub fn restart(&mut self) {
        self.stop();
        let log_path = self.directory.path().join("minio.log");
        let log = File::create(&log_path).expect("the log can be created");
        let [console] = free_ports(Ipv4Addr::LOCALHOST);
        let mut command = Command::new(installed_clients().join("minio/bin/minio"));
        command.args(["server", "--quiet", "--address", &self.address.to_string()]);
        command.args(["--console-address", &console.to_string()]).arg(self.directory.path().join("data"));
        command.arg("--certs-dir").arg(self.directory.path().join("certs"));
        command.env_clear().env("HOME", self.directory.path()).envs([
            ("MINIO_ROOT_USER", Minio::KEY_ID),
            ("MINIO_ROOT_PASSWORD", Minio::SECRET_KEY),
            ("MINIO_KMS_SECRET_KEY", &format!("{}:{}=", Minio::KMS_KEY_ID, "A".repeat(43))),
            ("MINIO_BROWSER", "off"),
            ("MINIO_UPDATE", "off"),
        ]);
        command.stdin(Stdio::null()).stdout(Stdio::null()).stderr(log);
        let health = format!("{}/minio/health/cluster", self.endpoint());
        let authority = self.ca_file().display().to_string();
        let trust = if health.starts_with("https") { vec!["--cacert", &authority] } else { Vec::new() };
        let process = self.process.insert(command.spawn().expect("MinIO can be started"));
        wait_until("MinIO to serve requests", WAIT_TIMEOUT, || {
            let ended = process.try_wait().expect("a child can be asked");
            assert!(ended.is_none(), "MinIO has ended: {}", std::fs::read_to_string(&log_path).unwrap_or_default());
            curl(&[&trust[..], &[&health]].concat())
        });
    }

    fn request(&self, query: &str, arguments: &[&str]) -> bool {
        let user = format!("{}:{}", Minio::KEY_ID, Minio::SECRET_KEY);
        let url = format!("http://{}/{}{query}", self.address, Minio::BUCKET);
        let signed =
            ["--aws-sigv4", "aws:amz:us-east-1:s3", "--user", &user, "-H", "x-amz-content-sha256: UNSIGNED-PAYLOAD"];
        curl(&[&signed[..], arguments, &[&url]].concat())
    }
}

fn curl(arguments: &[&str]) -> bool {
    let output = Command::new("curl").args(["--fail", "--noproxy", "*", "--max-time", "10"]).args(arguments).output();
    output.expect("curl can be started").status.success()
}

impl Drop for Minio {
    fn drop(&mut self) {
        self.stop();
    }
}
