use std::os::unix::process::CommandExt;
use std::path::Path;
use std::process::{Child, Command, Stdio};

use raftsman_testkit::{installed_clients, raftsman_binary, repository};
use tempfile::TempDir;

use crate::compat::clients::succeed;

/// Names the test's containers, volumes and image, so that those of the user stay untouched.
const PROJECT: &str = "raftsman-test";

/// Removes the containers, the volumes and the image. Docker's build cache stays.
const REMOVE: &str =
    "cd / && docker compose down --volumes --timeout 1; docker image rm --force --no-prune $RAFTSMAN_IMAGE";

/// A copy of the repository at its worst: with CRLF line ends and no executable file, as Windows
/// may have it. Its containers, volumes and image are removed on drop.
pub struct Checkout {
    directory: TempDir,
    /// The image that compiles the program. Without one, images get the program under test.
    builder: Option<String>,
    /// Cleans up when its input is closed, which also happens if the test is killed.
    cleaner: Option<Child>,
}

impl Checkout {
    pub fn new() -> Checkout {
        let directory = tempfile::tempdir().expect("a temporary folder can be made");
        let mut checkout = Checkout { directory, builder: None, cleaner: None };
        let mut cleaner = checkout.shell(&format!("cat; {REMOVE}; bash \"$0\" docker-stop"));
        cleaner.arg(repository().join("tests/compat/install.sh")).stdin(Stdio::piped()).process_group(0);
        checkout.cleaner = Some(cleaner.spawn().expect("bash can be started"));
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

    /// A checkout in which Compose builds the image from the sources.
    pub fn with_builder() -> Checkout {
        let (mut checkout, mut make_builder) = (Checkout::new(), Command::new("bash"));
        make_builder.arg(repository().join("tests/docker/builder.sh"));
        checkout.builder = Some(succeed(make_builder).trim().to_owned());
        checkout
    }

    /// Makes the image of the program under test, unless Compose is to build one. Returns how many
    /// images Compose then has to build.
    pub fn prepare_image(&self) -> usize {
        if self.builder.is_none() {
            let mut make_image = self.shell("bash \"$0\" \"$1\" $RAFTSMAN_IMAGE");
            make_image.arg(repository().join("tests/docker/image.sh")).arg(raftsman_binary());
            succeed(make_image);
        }
        usize::from(self.builder.is_some())
    }

    pub fn path(&self) -> &Path {
        self.directory.path()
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
        shell.env("COMPOSE_PROJECT_NAME", PROJECT).env("RAFTSMAN_IMAGE", PROJECT);
        shell.env("RAFTSMAN_BUILDER", self.builder.as_deref().unwrap_or("scratch"));
        // A node of another test may have the console's usual port.
        for port in ["CONSOLE_PORT", "REGISTRY_PORT"] {
            shell.envs(["", "_2", "_3"].map(|node| (format!("{port}{node}"), "0")));
        }
        shell
    }

    /// Runs a script that must succeed, and returns its output.
    pub fn run(&self, script: &str) -> String {
        succeed(self.shell(script))
    }

    pub fn remove_everything(&self) {
        self.shell(REMOVE).output().expect("bash can be started");
    }
}

impl Drop for Checkout {
    fn drop(&mut self) {
        if std::thread::panicking() {
            // The test has already failed; the logs only help to explain it.
            let _ = self.shell("docker compose logs --tail 40").status();
        }
        // Waiting closes its input.
        if let Some(Err(error)) = self.cleaner.as_mut().map(Child::wait) {
            eprintln!("the containers of {PROJECT} may be left: {error}");
        }
    }
}
