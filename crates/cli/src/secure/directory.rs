//! The directory with a cluster's CA and generated files. Each change builds all its files in
//! memory first, so that a rejected change leaves nothing behind.

use std::fs::{self, DirBuilder, OpenOptions, Permissions};
use std::io::{self, ErrorKind, Write};
use std::ops::RangeInclusive;
use std::os::unix::fs::{DirBuilderExt, MetadataExt, OpenOptionsExt, PermissionsExt, fchown};
use std::path::{Path, PathBuf};
use std::time::SystemTime;

use raftsman_tls::{CertificateAuthority, days_from_now};
use rand::distr::{Alphanumeric, SampleString};

use super::plan::Plan;
use super::property_files::{self, CA_CERTIFICATE, NODE_KEYSTORE, NODE_NAME, node_directory};

pub const CA_KEY: &str = "ca.key";
pub const PLAN: &str = "cluster.properties";
pub const SERVER_PROPERTIES: &str = "server.properties";
pub const JAVA_CLIENT: &str = "admin.properties";
pub const LIBRDKAFKA_CLIENT: &str = "admin.librdkafka.properties";
pub const PASSWORD: &str = "admin.password";

/// The minimum lifetime of a CA. It is long, because replacing the CA requires a change on every client.
pub const CA_DAYS: u32 = 3650;

const SECRET: u32 = 0o600;
const PUBLIC: u32 = 0o644;

struct NewFile {
    name: PathBuf,
    mode: u32,
    text: String,
}

fn file(name: impl Into<PathBuf>, mode: u32, text: impl Into<String>) -> NewFile {
    NewFile { name: name.into(), mode, text: text.into() }
}

pub struct SecurityDirectory<'a>(pub &'a Path);

impl SecurityDirectory<'_> {
    /// `None` if the directory has no cluster.
    pub fn plan(&self) -> Result<Option<Plan>, String> {
        let path = self.0.join(PLAN);
        match fs::read_to_string(&path) {
            Ok(text) => Plan::parse(&text).map(Some).map_err(|error| format!("{}: {error}", path.display())),
            Err(error) if error.kind() == ErrorKind::NotFound => Ok(None),
            Err(error) => Err(format!("cannot read {}: {error}", path.display())),
        }
    }

    pub fn create(&self, plan: &Plan, days: u32) -> Result<(), String> {
        plan.check()?;
        let random = |length| Alphanumeric.sample_string(&mut rand::rng(), length);
        // The random suffix distinguishes the CAs of different clusters in logs and in truststores.
        let name = format!("Raftsman authority {}", random(6));
        let authority =
            CertificateAuthority::create(&name, days_from_now(days.max(CA_DAYS))).map_err(|error| error.to_string())?;
        let (password, pem) = (random(24), authority.certificate_pem());
        let pem_path = std::path::absolute(self.0.join(CA_CERTIFICATE)).map_err(|error| error.to_string())?;
        let mut files = vec![
            file(CA_KEY, SECRET, authority.key_pem()),
            file(CA_CERTIFICATE, PUBLIC, pem),
            file(PASSWORD, SECRET, format!("{password}\n")),
            file(JAVA_CLIENT, SECRET, property_files::java_client(plan, &password, pem)),
            file(LIBRDKAFKA_CLIENT, SECRET, property_files::librdkafka_client(plan, &password, &pem_path)),
        ];
        let initial_user = property_files::initial_user(&plan.admin, &password);
        for id in 1..=plan.nodes.len() {
            files.extend(node_files(plan, id, &authority, days, Some(&initial_user))?);
        }
        // The plan comes last: a directory that has it is complete.
        files.push(file(PLAN, PUBLIC, plan.to_text()));
        self.write_new(&files)
    }

    /// Writes the files of the nodes `ids`, which are the last of the plan.
    pub fn add(&self, plan: &Plan, ids: RangeInclusive<usize>, days: u32) -> Result<(), String> {
        plan.check()?;
        let (authority, mut files) = (self.authority()?, Vec::new());
        for id in ids {
            files.extend(node_files(plan, id, &authority, days, None)?);
        }
        self.write_new(&files)?;
        self.replace(&file(PLAN, PUBLIC, plan.to_text()))
    }

    /// Gives these nodes new keys and certificates.
    pub fn renew(&self, plan: &Plan, ids: &[usize], days: u32) -> Result<(), String> {
        let authority = self.authority()?;
        let files = ids.iter().map(|id| keystore(plan, *id, &authority, days)).collect::<Result<Vec<_>, _>>()?;
        files.iter().try_for_each(|file| self.replace(file))
    }

    /// The expiry time of a certificate that is issued now. A certificate never outlives its CA.
    pub fn expiry(&self, days: u32) -> Result<SystemTime, String> {
        Ok(days_from_now(days).end.min(self.authority()?.expires_at()))
    }

    fn authority(&self) -> Result<CertificateAuthority, String> {
        let read = |name| {
            let path = self.0.join(name);
            fs::read_to_string(&path)
                .map_err(|error| format!("cannot read {}, which issues certificates: {error}", path.display()))
        };
        let authority = CertificateAuthority::from_pem(&read(CA_CERTIFICATE)?, &read(CA_KEY)?)
            .map_err(|error| format!("{}: {error}", self.0.display()))?;
        if authority.expires_at() < SystemTime::now() {
            return Err(format!("the CA in {} has expired; create a new one in another --dir", self.0.display()));
        }
        Ok(authority)
    }

    fn write_new(&self, files: &[NewFile]) -> Result<(), String> {
        let paths = files.iter().map(|file| self.0.join(&file.name));
        if let Some(there) = paths.clone().find(|path| path.symlink_metadata().is_ok()) {
            return Err(format!(
                "{} exists and is not overwritten; move it away, or choose another --dir",
                there.display()
            ));
        }
        paths.zip(files).try_for_each(|(path, file)| write(&path, file).map(drop).map_err(cannot_write(&path)))
    }

    /// Replaces a file atomically, so that a running node sees either the old file or the new one. The new file keeps
    /// the owner and mode of the old one, which may have been changed for the user that runs the node.
    fn replace(&self, file: &NewFile) -> Result<(), String> {
        let path = self.0.join(&file.name);
        let temporary = path.with_extension(format!("{}.new", std::process::id()));
        let replaced = write(&temporary, file).and_then(|written| {
            if let Ok(old) = fs::metadata(&path) {
                fchown(&written, Some(old.uid()), Some(old.gid()))?;
                written.set_permissions(Permissions::from_mode(old.mode()))?;
            }
            fs::rename(&temporary, &path)
        });
        replaced.inspect_err(|_| drop(fs::remove_file(&temporary))).map_err(cannot_write(&path))
    }
}

fn node_files(
    plan: &Plan,
    id: usize,
    authority: &CertificateAuthority,
    days: u32,
    initial_user: Option<&str>,
) -> Result<[NewFile; 3], String> {
    let directory = PathBuf::from(node_directory(id));
    Ok([
        keystore(plan, id, authority, days)?,
        file(directory.join(CA_CERTIFICATE), PUBLIC, authority.certificate_pem()),
        file(directory.join(SERVER_PROPERTIES), SECRET, property_files::server(plan, id, initial_user)),
    ])
}

fn keystore(plan: &Plan, id: usize, authority: &CertificateAuthority, days: u32) -> Result<NewFile, String> {
    let mut valid = days_from_now(days);
    valid.end = valid.end.min(authority.expires_at());
    let issued = authority.issue(NODE_NAME, &plan.node(id).certified(), valid).map_err(|error| error.to_string())?;
    Ok(file(Path::new(&node_directory(id)).join(NODE_KEYSTORE), SECRET, issued.key_pem + &issued.certificate_pem))
}

fn write(path: &Path, file: &NewFile) -> io::Result<fs::File> {
    DirBuilder::new().recursive(true).mode(0o700).create(path.parent().unwrap_or(path))?;
    let mut written = OpenOptions::new().write(true).create_new(true).mode(file.mode).open(path)?;
    written.write_all(file.text.as_bytes())?;
    written.sync_all()?;
    Ok(written)
}

fn cannot_write(path: &Path) -> impl FnOnce(io::Error) -> String {
    move |error| format!("cannot write {}: {error}", path.display())
}
