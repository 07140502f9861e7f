//! A firewall in front of one listener, which needs no root.

use std::net::SocketAddr;

use raftsman_testkit::ProcessNode;
use tokio::net::{TcpListener, TcpStream};
use tokio::runtime::{Builder, Runtime};

/// Forwards connections from a listener's advertised address to the listener, or rejects them.
pub struct Firewall {
    advertised: SocketAddr,
    listener: SocketAddr,
    forwarding: Option<Runtime>,
}

impl Firewall {
    /// Makes a node that has not been started advertise the firewall's address for one of its listeners.
    pub fn install(node: &mut ProcessNode, name: &str) -> Firewall {
        let (listener, advertised) = (listener_address(node, name), node.free_address());
        advertise(node, name, advertised);
        let mut firewall = Firewall { advertised, listener, forwarding: None };
        firewall.open();
        firewall
    }

    pub fn open(&mut self) {
        let runtime = Builder::new_multi_thread().worker_threads(1).enable_all().build().expect("a runtime starts");
        let socket = runtime.block_on(TcpListener::bind(self.advertised)).expect("the port is free");
        let listener = self.listener;
        runtime.spawn(async move {
            while let Ok((client, _)) = socket.accept().await {
                tokio::spawn(forward(client, listener));
            }
        });
        self.forwarding = Some(runtime);
    }

    /// Closes all connections, and refuses new ones.
    pub fn block(&mut self) {
        self.forwarding = None;
    }
}

async fn forward(mut client: TcpStream, listener: SocketAddr) -> std::io::Result<()> {
    let mut server = TcpStream::connect(listener).await?;
    client.set_nodelay(true)?;
    server.set_nodelay(true)?;
    tokio::io::copy_bidirectional(&mut client, &mut server).await.map(drop)
}

fn listeners(node: &ProcessNode) -> impl Iterator<Item = (&str, &str)> {
    node.setting("listeners").unwrap_or_default().split(',').filter_map(|listener| listener.split_once("://"))
}

pub fn listener_address(node: &ProcessNode, name: &str) -> SocketAddr {
    let address = listeners(node).find(|(known, _)| *known == name).and_then(|(_, address)| address.parse().ok());
    address.expect("the node has the listener")
}

/// Sets the advertised address of one listener. The others advertise their own.
pub fn advertise(node: &mut ProcessNode, name: &str, address: SocketAddr) {
    let entry = |(known, own): (&str, &str)| match known == name {
        true => format!("{known}://{address}"),
        false => format!("{known}://{own}"),
    };
    let entries: Vec<String> = listeners(node).filter(|(known, _)| *known != "CONTROLLER").map(entry).collect();
    node.set("advertised.listeners", &entries.join(","));
}
