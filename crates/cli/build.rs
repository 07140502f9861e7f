//! Passes the optimization level to the program, because no `cfg` option reveals it.

fn main() {
    let level = std::env::var("OPT_LEVEL").expect("cargo sets this variable for build scripts");
    println!("cargo::rustc-env=RAFTSMAN_OPT_LEVEL={level}");
    println!("cargo::rerun-if-changed=build.rs");
}
