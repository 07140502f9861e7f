//! The JUnit 5 extension: a JAR that includes the program, and its POM.

use std::process::Command;
use std::{fs, io};

use super::compress::sha256;
use super::tree::Tree;
use super::{NOTICES, Product, output_of};
use crate::root::root;

/// Returns the names and contents of both files.
pub(super) fn files(product: &Product) -> io::Result<Vec<(String, Vec<u8>)>> {
    let source = root().join("packages/junit");
    let pom = fs::read_to_string(source.join("pom.xml"))?.replace("0-SNAPSHOT", &product.version);
    let mut tree = Tree::default();
    tree.copy(&source.join("src"), "src")?;
    tree.file("pom.xml", pom.as_str(), 0o644);
    let program = format!("src/main/resources/raftsman/junit/Linux-{}", std::env::consts::ARCH);
    tree.file(&program, product.binary.as_slice(), 0o644);
    tree.file(&format!("{program}.sha256"), sha256(&product.binary)?, 0o644);
    for (name, text) in [("LICENSE", &product.license), (NOTICES, &product.notices)] {
        tree.file(&format!("src/main/resources/META-INF/{name}"), text.as_slice(), 0o644);
    }
    let staging = tempfile::tempdir()?;
    tree.write(staging.path())?;
    output_of(Command::new("mvn").args(["--quiet", "--batch-mode", "package"]).current_dir(&staging))?;
    let name = format!("raftsman-junit-{}", product.version);
    let jar = fs::read(staging.path().join(format!("target/{name}.jar")))?;
    Ok(vec![(format!("{name}.jar"), jar), (format!("{name}.pom"), pom.into_bytes())])
}
