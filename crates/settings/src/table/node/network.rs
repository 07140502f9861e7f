use crate::table::*;

settings! {
    OfNode:
    LISTENERS: List = "listeners", LIST, "PLAINTEXT://:9092,CONTROLLER://:9093", NotYet, Live, Kafka;
        "Addresses to bind, as NAME://host:port. An empty host or 0.0.0.0 binds all IPv4 and IPv6 interfaces. If you \
         list no controller listener, a controller adds one on its address in controller.quorum.voters. A single node \
         without quorum settings adds it on loopback. If unset, a node that advertises only loopback binds only \
         loopback, except in a container."
    ADVERTISED_LISTENERS: List = "advertised.listeners", LIST, none, AtStart, Live, Kafka;
        "Address of each listener that is advertised to clients and other nodes. Required if it differs from the \
         bind address."
    HOST_NAME: String = "host.name", TEXT, none, AtStart, Live WhereSet, Kafka;
        "Legacy address to bind for clients, used only if listeners is not set."
    PORT: String = "port", TEXT, none, AtStart, Live WhereSet, Kafka;
        "Legacy port of the PLAINTEXT listener, used only if listeners is not set."
    ADVERTISED_HOST_NAME: String = "advertised.host.name", TEXT, none, AtStart, Live WhereSet, Kafka;
        "Legacy advertised host of the PLAINTEXT listener, used only if advertised.listeners is not set."
    ADVERTISED_PORT: String = "advertised.port", TEXT, none, AtStart, Live WhereSet, Kafka;
        "Legacy advertised port of the PLAINTEXT listener, used only if advertised.listeners is not set."
    UNAUTHENTICATED_LISTENERS: List = "unauthenticated.listeners", LIST, none, AtStart, Live WhereSet, Raftsman;
        "Lists the node's listeners that require no authentication, if another of its listeners does require it. The \
         node computes this value, and ignores a configured one."
    LISTENER_SECURITY_PROTOCOL_MAP: String = "listener.security.protocol.map",
        TEXT, "SASL_SSL:SASL_SSL,PLAINTEXT:PLAINTEXT,SSL:SSL,SASL_PLAINTEXT:SASL_PLAINTEXT", NotYet, Live, Kafka;
        "Security protocol of each listener, as NAME:PROTOCOL, with PLAINTEXT, SSL, SASL_PLAINTEXT or SASL_SSL."
    INTER_BROKER_LISTENER_NAME: String = "inter.broker.listener.name", TEXT, none, AtStart, Live, Kafka;
        "Listener that other brokers connect to."
    SECURITY_INTER_BROKER_PROTOCOL: String = "security.inter.broker.protocol",
        one_of(&["PLAINTEXT", "SSL", "SASL_PLAINTEXT", "SASL_SSL"]), "PLAINTEXT", AtStart, Live, Kafka;
        "Selects the inter-broker listener by security protocol, if inter.broker.listener.name is not set."
    EARLY_START_LISTENERS: List = "early.start.listeners", LIST, none, AtStart, Idle, Kafka;
        "Listeners that open before the authorizer is ready."
    NUM_NETWORK_THREADS: i32 = "num.network.threads", int(1), "3", Running, Live, Kafka;
        "Threads that handle connections and process requests. The default is the largest of 3, twice \
         num.replica.fetchers and half the CPU cores (up to 32), capped at the number of CPU cores."
    MAX_CONNECTIONS: i32 = "max.connections", int(0), "2147483647", Running, Live, Kafka;
        "Maximum client connections across all listeners, capped at half the open file limit. \
         listener.name.NAME.max.connections adds a per-listener limit."
    MAX_CONNECTIONS_PER_IP: i32 = "max.connections.per.ip", int(0), "2147483647", Running, Live, Kafka;
        "Maximum connections per IP address. Defaults to half of max.connections."
    MAX_CONNECTIONS_PER_IP_OVERRIDES: List = "max.connections.per.ip.overrides", HOST_LIMITS, "", Running, Live, Kafka;
        "Per-host overrides of max.connections.per.ip, as host:count."
    MAX_CONNECTION_CREATION_RATE: i32 = "max.connection.creation.rate", int(0), "2147483647", Running, Live, Kafka;
        "Maximum new connections per second; excess connections wait. \
         listener.name.NAME.max.connection.creation.rate adds a per-listener limit."
    CONNECTIONS_MAX_IDLE_MS: i64 = "connections.max.idle.ms", LONG, "600000", AtStart, Live, Kafka;
        "Idle time after which a connection is closed. A negative value disables the timeout."
    CONNECTIONS_FAILOVER_CLOSE_ENABLE: bool = "connections.failover.close.enable", BOOLEAN, "true", AtStart,
        Live WhereSet, Raftsman;
        "Whether the broker closes librdkafka connections so that the clients recover sooner after another broker \
         fails. This affects consumers and idempotent producers (once, after a host is lost), and transactional \
         producers that are stuck before their offset commit."
    SOCKET_REQUEST_MAX_BYTES: i32 = "socket.request.max.bytes", int(1), "104857600", AtStart, Live, Kafka;
        "Maximum request size."
    QUEUED_MAX_REQUEST_BYTES: i64 = "queued.max.request.bytes", LONG, "-1", AtStart, Live, Kafka;
        "Total memory for in-flight requests. -1 uses 3/16 of the memory limit, up to 512 MiB."
    QUEUED_MAX_RESPONSE_BYTES: i64 = "queued.max.response.bytes", LONG, "-1", AtStart, Live WhereSet, Raftsman;
        "Total memory for responses that clients have not read yet. Fetch responses shrink as it fills. -1 uses an \
         eighth of the memory limit, up to 512 MiB."
    QUEUED_MAX_REQUESTS: i32 = "queued.max.requests", int(1), "500", AtStart, Idle, Kafka;
        "Maximum queued requests before the broker stops reading from connections."
    SOCKET_LISTEN_BACKLOG_SIZE: i32 = "socket.listen.backlog.size", int(1), "50", AtStart, Idle, Kafka;
        "Connections that may wait to be accepted."
    SOCKET_RECEIVE_BUFFER_BYTES: i32 = "socket.receive.buffer.bytes", INT, "102400", AtStart, Idle, Kafka;
        "Receive buffer of a client's socket; -1 uses the OS default."
    SOCKET_SEND_BUFFER_BYTES: i32 = "socket.send.buffer.bytes", INT, "102400", AtStart, Idle, Kafka;
        "Send buffer of a client's socket; -1 uses the OS default."
    SOCKET_CONNECTION_SETUP_TIMEOUT_MS: i64 = "socket.connection.setup.timeout.ms", LONG, "10000", AtStart, Idle, Kafka;
        "Initial timeout for connecting to another node."
    SOCKET_CONNECTION_SETUP_TIMEOUT_MAX_MS: i64 = "socket.connection.setup.timeout.max.ms",
        LONG, "30000", AtStart, Idle, Kafka;
        "Maximum timeout for connecting to another node after repeated failures."
}
