//! Compiles Java files with all warnings as errors, except the files in `.ci/older-java.txt`.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use super::{output, printed};
use crate::root::root;

/// Every file may use the JUnit package and Kafka's classes, besides the dependencies of its own project.
const SHARED_POMS: [&str; 2] = ["packages/junit/pom.xml", "tests/compat/java/pom.xml"];
const JUNIT_SOURCES: &str = "packages/junit/src/main/java";
/// The optimizing compiler costs a short run more than it saves.
const QUICK_START: &str = "-XX:TieredStopAtLevel=1";
const BUILD_CLASSPATH: &str = "org.apache.maven.plugins:maven-dependency-plugin:3.11.0:build-classpath";

/// Returns javac's findings in the Java files among `files` that are not listed in `older`.
///
/// # Errors
/// javac or Maven cannot be run, or a dependency cannot be downloaded.
pub fn check(directory: &Path, files: &[&str], older: &str) -> Result<Option<String>, String> {
    let mut projects: BTreeMap<PathBuf, Vec<&str>> = BTreeMap::new();
    for file in files.iter().filter(|file| Path::new(file).extension().is_some_and(|extension| extension == "java")) {
        projects.entry(project_of(directory, file)?).or_default().push(file);
    }
    let mut findings = String::new();
    for (project, files) in projects {
        let new = Vec::from_iter(files.iter().filter(|file| !older.lines().any(|line| line == **file)));
        if new.is_empty() {
            continue;
        }
        let mut sources = files.iter().map(|file| source_root(directory, file)).collect::<Result<BTreeSet<_>, _>>()?;
        sources.insert(root().join(JUNIT_SOURCES));
        let classes = tempfile::tempdir().map_err(|error| format!("a temporary directory: {error}"))?;
        let mut javac = Command::new("javac");
        javac.arg(format!("-J{QUICK_START}"));
        // Older files on the source path are only read for their declarations.
        javac.args(["-Xlint:all", "-Werror", "-implicit:none", "-proc:none", "-encoding", "UTF-8"]);
        javac.arg("-sourcepath").arg(std::env::join_paths(sources).map_err(|error| error.to_string())?);
        javac.arg("-classpath").arg(classpath(&project)?).arg("-d").arg(classes.path());
        let result = output(javac.args(new), directory)?;
        if !result.status.success() {
            findings += &printed(&result);
        }
    }
    Ok((!findings.is_empty()).then_some(findings))
}

/// The nearest directory with a `pom.xml`, or else the file's source root.
fn project_of(directory: &Path, file: &str) -> Result<PathBuf, String> {
    let mut parents = Path::new(file).ancestors().map(|parent| directory.join(parent));
    parents.find(|parent| parent.join("pom.xml").is_file()).map_or_else(|| source_root(directory, file), Ok)
}

/// The directory that holds the directories of the file's package.
fn source_root(directory: &Path, file: &str) -> Result<PathBuf, String> {
    let path = directory.join(file);
    let text = fs::read_to_string(&path).map_err(|error| format!("{file}: {error}"))?;
    let depth = text.lines().find_map(|line| line.strip_prefix("package ")).map_or(0, |name| name.split('.').count());
    Ok(path.ancestors().nth(depth + 1).unwrap_or(directory).to_owned())
}

fn classpath(project: &Path) -> Result<String, String> {
    let own = Some(project.join("pom.xml")).filter(|pom| pom.is_file());
    let poms = own.into_iter().chain(SHARED_POMS.map(|pom| root().join(pom)));
    let paths = poms.map(|pom| dependencies(&pom).map_err(|error| format!("{}: {error}", pom.display())));
    Ok(paths.collect::<Result<Vec<String>, String>>()?.join(":"))
}

fn dependencies(pom: &Path) -> Result<String, String> {
    let failed = |error: std::io::Error| error.to_string();
    let directory = tempfile::tempdir().map_err(failed)?;
    let text = without_junit_package(&fs::read_to_string(pom).map_err(failed)?);
    fs::write(directory.path().join("pom.xml"), text).map_err(failed)?;
    let mut maven = Command::new("mvn");
    maven.env("MAVEN_OPTS", format!("{} {QUICK_START}", std::env::var("MAVEN_OPTS").unwrap_or_default()));
    maven.args(["--quiet", "--batch-mode", BUILD_CLASSPATH, "-Dmdep.outputFile=classpath"]);
    let result = output(&mut maven, directory.path())?;
    if !result.status.success() {
        return Err(printed(&result));
    }
    fs::read_to_string(directory.path().join("classpath")).map_err(failed)
}

/// The JUnit package is in no Maven repository. Its sources take its place.
fn without_junit_package(pom: &str) -> String {
    let keep = |part: &str| match part.rsplit_once("<dependency>") {
        Some((before, dependency)) if dependency.contains("<artifactId>raftsman-junit<") => before.to_owned(),
        _ => part.to_owned(),
    };
    pom.split_inclusive("</dependency>").map(keep).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    #[ignore = "needs Java"]
    fn a_warning_fails_a_new_file_only() {
        super::super::install("jdk").unwrap_or_else(|why| panic!("skipped: {why}"));
        let directory = tempfile::tempdir().unwrap();
        let good = "class Good {\n  a.Older older;\n  raftsman.junit.RaftsmanCluster cluster;\n  \
                    Object admin = org.apache.kafka.clients.admin.Admin.create(java.util.Map.of());\n}\n";
        let files = [
            ("src/a/Older.java", "package a;\npublic class Older {\n  java.util.List raw;\n}\n"),
            ("Good.java", good),
            ("Bad.java", "class Bad {\n  java.util.List raw;\n}\n"),
        ];
        fs::create_dir_all(directory.path().join("src/a")).unwrap();
        fs::copy(root().join("examples/testing/junit/pom.xml"), directory.path().join("pom.xml")).unwrap();
        for (name, text) in files {
            fs::write(directory.path().join(name), text).unwrap();
        }
        let findings = check(directory.path(), &files.map(|(name, _)| name), "src/a/Older.java\n").unwrap().unwrap();
        assert!(findings.starts_with("Bad.java:2: warning: [rawtypes]"), "{findings}");
        assert!(findings.ends_with("1 error\n1 warning\n"), "{findings}");
    }
}
