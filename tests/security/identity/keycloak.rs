//! Follows the manual from an empty Keycloak to a team that reads only its own topics. Only the ports differ.

use std::fs::File;
use std::net::Ipv4Addr;
use std::path::Path;
use std::process::Command;

use raftsman_testkit::{
    Need, RunningCommand, WAIT_TIMEOUT, free_ports, http, installed_clients, raftsman_binary, repository, require,
    wait_until, wait_until_some,
};

use super::rig::Background;
use crate::compat::browser::Browser;
use crate::compat::clients::succeed;

fn shell(directory: &Path, script: &str) -> Command {
    let mut command = Command::new("bash");
    command.args(["-ec", &format!("raftsman() {{ \"$BINARY\" \"$@\"; }}\n{script}")]).current_dir(directory);
    command.env("BINARY", raftsman_binary()).env("XDG_CONFIG_HOME", directory);
    command
}

fn start_in_background(directory: &Path, script: &str, log: &str) -> Background {
    let log = File::create(directory.join(log)).expect("the log can be created");
    let errors = log.try_clone().expect("a file can be shared");
    Background(shell(directory, script).stdout(log).stderr(errors).spawn().expect("bash can be started"))
}

#[test]
#[ignore = "long: starts Keycloak"]
fn the_manual_leads_from_an_empty_keycloak_to_a_team() {
    require(&[Need::Keycloak, Need::Chromium]);
    let mut page = std::fs::read_to_string(repository().join("docs/security/identity-provider.md")).unwrap();
    let addresses: [_; 5] = free_ports(Ipv4Addr::LOCALHOST);
    let [keycloak, console, ..] = addresses;
    page = page.replace("port 8180", &format!("port {}", keycloak.port()));
    for (port, address) in [":8180", ":7092", ":9092", ":9093", ":9094"].into_iter().zip(addresses) {
        page = page.replace(port, &format!(":{}", address.port()));
    }
    let blocks =
        Vec::from_iter(page.split("```").skip(1).step_by(2).filter_map(|block| Some(block.split_once('\n')?.1)));
    let [start, realm, settings, grant, sign_on, ..] = blocks[..] else { panic!("the page has fewer steps") };
    let directory = tempfile::tempdir().unwrap();
    let home = directory.path();
    let run = |script: &str| succeed(shell(home, script));
    let read = |log: &str| std::fs::read_to_string(home.join(log)).unwrap();
    run(&format!(
        "tar --strip-components=1 -xzf '{}/keycloak/keycloak-quarkus-dist.tar.gz'",
        installed_clients().display()
    ));

    let mut server = start_in_background(home, &start.replace("bin/", "exec bin/"), "keycloak.log");
    wait_until("Keycloak to start", 5 * WAIT_TIMEOUT, || {
        assert!(server.0.try_wait().unwrap().is_none(), "{}", read("keycloak.log"));
        http::Request::get("/realms/master").try_send(keycloak).is_ok_and(|response| response.status == 200)
    });
    run(realm);
    std::fs::write(home.join("server.properties"), format!("{settings}log.dirs={}/node", home.display())).unwrap();
    let mut node = RunningCommand::start(&["server", "server.properties"], |command| {
        command.current_dir(home);
    });
    node.wait_for("the node to start", WAIT_TIMEOUT, |output| output.find("INFO ready"));
    run(grant);

    let mut browser = Browser::start();
    browser.open(&format!("http://{console}/#/topics"));
    browser.wait_for("single sign-on");
    browser.click_and_load("Log in with single sign-on");
    browser.evaluate("username.value = 'ann'; password.value = 'ann-secret'");
    browser.click_and_load("Sign In");
    browser.wait_for("payments.orders");
    assert_eq!(browser.evaluate("document.body.innerText.includes('hr.salaries')"), false);
    browser.click("ann");
    browser.wait_for("Group:/payments");

    let mut commands = start_in_background(home, sign_on, "login.log");
    browser.open(&wait_until_some("the address", WAIT_TIMEOUT, || {
        Some(read("login.log").split_once("Or open ")?.1.split_once(' ')?.0.to_owned())
    }));
    browser.wait_for("Grant Access");
    browser.click_and_load("Yes");
    let status = wait_until_some("the login", WAIT_TIMEOUT, || commands.0.try_wait().unwrap());
    let listed = read("login.log");
    assert!(status.success() && listed.contains("payments.orders") && !listed.contains("hr.salaries"), "{listed}");
    let first = run("raftsman login --print-token");
    run(r#"sed -i 's/"renew_at_ms":[0-9]*/"renew_at_ms":0/' raftsman/profiles/local.login"#);
    assert!(run("raftsman consume payments.orders").contains("first order"));
    assert_ne!(run("raftsman login --print-token"), first);
    for denied in ["raftsman consume hr.salaries", "echo more | raftsman produce payments.orders"] {
        assert!(run(&format!("! {denied} 2>&1")).to_lowercase().contains("authoriz"), "{denied}");
    }
    run("raftsman logout; ! raftsman topics list");
}
