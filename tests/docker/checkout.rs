use std::path::Path;
use std::process::Command;

use raftsman_testkit::{installed_clients, repository};
use tempfile::TempDir;

use crate::compat::clients::succeed;

/// Names the test's containers, volumes and image, so that those of the user stay untouched.
const PROJECT: &str = "raftsman-test";

/// A copy of the repository at its worst: with CRLF line ends and no executable file, as Windows may
/// have it. Its containers, volumes and image are removed on drop.
pub struct Checkout {
    folder: TempDir,
    builder: String,
}

impl Checkout {
    pub fn new() -> Checkout {
        let mut make_builder = Command::new("bash");
        make_builder.arg(repository().join("tests/docker/builder.sh"));
        let builder = succeed(make_builder).trim().to_owned();
        let checkout = Checkout { folder: tempfile::tempdir().expect("a temporary folder can be made"), builder };
        let mut list = Command::new("git");
        list.current_dir(repository()).args(["ls-files", "--cached", "--others", "--exclude-standard"]);
        for name in succeed(list).lines() {
            // Neither a binary file nor a deleted one is needed.
            if let Ok(text) = std::fs::read_to_string(repository().join(name)) {
                checkout.write(name, &text.replace('\n', "\r\n"));
            }
        }
        checkout.remove_everything();
        checkout
    }

    pub fn path(&self) -> &Path {
        self.folder.path()
    }

    pub fn write(&self, name: &str, text: &str) {
        let path = self.path().join(name);
        std::fs::create_dir_all(path.parent().expect("a file is in a folder")).expect("a folder can be made");
        std::fs::write(path, text).expect("a file can be written");
    }

    /// A shell that runs a script in the checkout. `docker compose` is Compose 2 there, and
    /// `docker-compose` is 1.29.
    pub fn shell(&self, script: &str) -> Command {
        let mut shell = Command::new("bash");
        shell.args(["-c", script]).current_dir(self.path());
        shell.env("DOCKER_CONFIG", installed_clients().join("docker-config")).env("DOCKER_BUILDKIT", "1");
        shell
            .env("COMPOSE_PROJECT_NAME", PROJECT)
            .env("RAFTSMAN_IMAGE", PROJECT)
            .env("RAFTSMAN_BUILDER", &self.builder);
        // A node of another test may have the console's usual port.
        shell.env("CONSOLE_PORT", "0");
        shell
    }

    /// Runs a script that must succeed, and returns its output.
    pub fn run(&self, script: &str) -> String {
        succeed(self.shell(script))
    }

    /// Removes the containers, the volumes and the image. Docker's build cache stays.
    pub fn remove_everything(&self) {
        let remove = "docker compose down --volumes --timeout 1; docker image rm --force --no-prune $RAFTSMAN_IMAGE";
        if let Err(error) = self.shell(remove).output() {
            eprintln!("the containers of {PROJECT} may be left: {error}");
        }
    }
}

impl Drop for Checkout {
    fn drop(&mut self) {
        if std::thread::panicking() {
            // The test has failed, with or without these lines.
            let _ = self.shell("docker compose logs --tail 40").status();
        }
        self.remove_everything();
    }
}
