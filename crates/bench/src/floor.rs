//! The CPU time that the kernel alone needs to store and to serve a gigabyte over loopback.

use std::fs::File;
use std::io::{self, Read, Write};
use std::net::{TcpListener, TcpStream};
use std::path::Path;

use rustix::time::ClockId;

use crate::meter::seconds_of;
use crate::report::{Result, figure, median};
use crate::scratch::in_scratch_directory;

const BLOCK_BYTES: usize = 1 << 20;
const BLOCKS: usize = 1_000;
const ROUNDS: usize = 3;

#[derive(Clone, Copy, PartialEq)]
enum Transfer {
    Write,
    ReadWithCopy,
    ReadWithSendfile,
}

pub fn run() -> Result {
    in_scratch_directory(&std::env::temp_dir(), &format!("raftsman-floor-{}", std::process::id()), |directory| {
        let path = directory.join("segment");
        for (transfer, what) in [
            (Transfer::Write, "receive, write and fdatasync"),
            (Transfer::ReadWithCopy, "read and send"),
            (Transfer::ReadWithSendfile, "sendfile"),
        ] {
            let rounds = (0..ROUNDS).map(|_| measure(transfer, &path)).collect::<Result<Vec<f64>>>()?;
            figure(&format!("{what}, in blocks of 1 MiB"), format!("{:.3} CPU s per GB", median(rounds)), "");
        }
        Ok(())
    })
}

/// Returns the server's CPU seconds per GB.
fn measure(transfer: Transfer, path: &Path) -> Result<f64> {
    let listener = TcpListener::bind("127.0.0.1:0")?;
    let mut client = TcpStream::connect(listener.local_addr()?)?;
    let (mut socket, _) = listener.accept()?;
    let client = std::thread::spawn(move || {
        let mut block = vec![1; BLOCK_BYTES];
        (0..BLOCKS).try_for_each(|_| match transfer {
            Transfer::Write => client.write_all(&block),
            _ => client.read_exact(&mut block),
        })
    });
    let mut file = if transfer == Transfer::Write { File::create(path)? } else { File::open(path)? };
    let mut block = vec![1; BLOCK_BYTES];
    let cpu_before = seconds_of(ClockId::ThreadCPUTime);
    for _ in 0..BLOCKS {
        match transfer {
            Transfer::Write => {
                socket.read_exact(&mut block)?;
                file.write_all(&block)?;
                file.sync_data()?;
            }
            Transfer::ReadWithCopy => {
                file.read_exact(&mut block)?;
                socket.write_all(&block)?;
            }
            Transfer::ReadWithSendfile => send_block(&file, &socket)?,
        }
    }
    let cpu_seconds = seconds_of(ClockId::ThreadCPUTime) - cpu_before;
    client.join().map_err(|_| "the client panicked")??;
    Ok(cpu_seconds * 1e9 / (BLOCKS * BLOCK_BYTES) as f64)
}

fn send_block(file: &File, socket: &TcpStream) -> io::Result<()> {
    let mut remaining = BLOCK_BYTES;
    while remaining > 0 {
        match rustix::fs::sendfile(socket, file, None, remaining)? {
            0 => return Err(io::ErrorKind::UnexpectedEof.into()),
            sent => remaining -= sent,
        }
    }
    Ok(())
}
