fn main() -> std::process::ExitCode {
    raftsman::main()
}
