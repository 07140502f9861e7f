use std::ops::Range;
use std::path::{Path, PathBuf};
use std::time::{Duration, SystemTime};

use raftsman_tls::{CertificateAuthority, days_from_now};

const DAY: Duration = Duration::from_secs(86_400);

/// A certificate authority that keeps what it issues as PEM files in a directory.
pub struct Certificates {
    authority: CertificateAuthority,
    directory: PathBuf,
}

impl Certificates {
    /// Makes the directory, and an authority that is named after it.
    pub fn create(directory: &Path) -> Certificates {
        std::fs::create_dir_all(directory).expect("the folder can be made");
        let name = directory.file_name().unwrap_or_default().to_string_lossy();
        let authority = CertificateAuthority::create(&name, days_from_now(365)).expect("an authority can be made");
        let certificates = Certificates { authority, directory: directory.to_owned() };
        std::fs::write(certificates.trusted(), certificates.authority.certificate_pem())
            .expect("the file can be written");
        certificates
    }

    /// The file with the authority's own certificate.
    pub fn trusted(&self) -> PathBuf {
        self.directory.join("authority.pem")
    }

    /// Writes a key and a certificate for `CN=name` to one file, and returns its path. An earlier
    /// file of this name is replaced.
    pub fn issue(&self, name: &str, hosts: &[&str]) -> PathBuf {
        self.write(&format!("{name}.pem"), name, hosts, days_from_now(365))
    }

    /// Like [`issue`](Self::issue), for a certificate that expires after this time.
    pub fn issue_expiring(&self, name: &str, hosts: &[&str], lifetime: Duration) -> PathBuf {
        let now = SystemTime::now();
        self.write(&format!("{name}.pem"), name, hosts, now - 365 * DAY..now + lifetime)
    }

    /// A client's certificate that expired yesterday.
    pub fn issue_expired(&self, name: &str) -> PathBuf {
        let now = SystemTime::now();
        self.write(&format!("{name}-expired.pem"), name, &[], now - 2 * DAY..now - DAY)
    }

    fn write(&self, file: &str, name: &str, hosts: &[&str], valid: Range<SystemTime>) -> PathBuf {
        let issued = self.authority.issue(name, hosts, valid).expect("a certificate can be made");
        let path = self.directory.join(file);
        std::fs::write(&path, issued.key_pem + &issued.certificate_pem).expect("the file can be written");
        path
    }
}
