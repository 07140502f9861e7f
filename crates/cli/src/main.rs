fn main() -> std::process::ExitCode {
    // The variable is for builds outside of a git checkout, such as the Dockerfile's.
    raftsman_types::version::set_commit(option_env!("RAFTSMAN_COMMIT").unwrap_or(raftsman_commit::git_commit!()));
    raftsman_types::version::set_optimization_level(env!("RAFTSMAN_OPT_LEVEL"));
    raftsman::main()
}
