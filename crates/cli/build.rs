//! Lists the pages of the manual, and passes the optimization level to the program, because no `cfg` option reveals it.

use std::path::Path;
use std::{env, fs};

const CONTENTS: &str = "../../docs/SUMMARY.md";

fn main() {
    let level = env::var("OPT_LEVEL").expect("cargo sets this variable for build scripts");
    println!("cargo::rustc-env=RAFTSMAN_OPT_LEVEL={level}");
    println!("cargo::rerun-if-changed={CONTENTS}");

    let contents = fs::read_to_string(CONTENTS).expect("the build needs docs/, because the binary contains the manual");
    let links = contents.lines().filter_map(|line| line.split_once("](")?.1.split(')').next());
    let pages = Vec::from_iter(links.chain(["SUMMARY.md"]).map(|link| {
        let path = link.strip_prefix("../").map_or_else(|| format!("docs/{link}"), str::to_owned);
        format!("page!({path:?})")
    }));
    let directory = env::var_os("OUT_DIR").expect("cargo sets this variable for build scripts");
    fs::write(Path::new(&directory).join("pages.rs"), format!("[{}]", pages.join(", "))).expect("OUT_DIR is writable");
}
