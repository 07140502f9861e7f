use crate::table::*;

settings! {
    OfNode:
    LISTENERS: List = "listeners", LIST, "PLAINTEXT://:9092,CONTROLLER://:9093", NotYet, Live;
        "Where the node listens: NAME://host:port for each listener, with an empty host or 0.0.0.0 for all IPv4 and \
         IPv6 addresses of the machine."
    ADVERTISED_LISTENERS: List = "advertised.listeners", LIST, none, AtStart, Live;
        "What clients and other nodes are told to connect to, per listener. Needed where that is not the address of \
         listeners."
    LISTENER_SECURITY_PROTOCOL_MAP: String = "listener.security.protocol.map",
        TEXT, "SASL_SSL:SASL_SSL,PLAINTEXT:PLAINTEXT,SSL:SSL,SASL_PLAINTEXT:SASL_PLAINTEXT", NotYet, Live;
        "Security protocol of each listener, as NAME:PROTOCOL, with PLAINTEXT, SSL, SASL_PLAINTEXT or SASL_SSL."
    INTER_BROKER_LISTENER_NAME: String = "inter.broker.listener.name", TEXT, none, AtStart, Live;
        "Listener that other brokers connect to."
    SECURITY_INTER_BROKER_PROTOCOL: String = "security.inter.broker.protocol",
        one_of(&["PLAINTEXT", "SSL", "SASL_PLAINTEXT", "SASL_SSL"]), "PLAINTEXT", AtStart, Live;
        "Names the listener for other brokers by its security protocol, where inter.broker.listener.name is not set."
    EARLY_START_LISTENERS: List = "early.start.listeners", LIST, none, AtStart, Idle;
        "Listeners that open before the authorizer is ready."
    NUM_NETWORK_THREADS: i32 = "num.network.threads", int(1), "3", Running, Live;
        "Threads that serve connections and their requests. Not more than there are processors unless set."
    MAX_CONNECTIONS: i32 = "max.connections", int(0), "2147483647", Running, Live;
        "Connections of clients at a time, over all listeners. At most half of the files that the process may open. \
         listener.name.NAME.max.connections limits one listener in addition."
    MAX_CONNECTIONS_PER_IP: i32 = "max.connections.per.ip", int(0), "2147483647", Running, Live;
        "Connections at a time from one address. Half of max.connections unless set."
    MAX_CONNECTIONS_PER_IP_OVERRIDES: List = "max.connections.per.ip.overrides", HOST_LIMITS, "", Running, Live;
        "Limits for single addresses or hosts in place of max.connections.per.ip, as host:count."
    MAX_CONNECTION_CREATION_RATE: i32 = "max.connection.creation.rate", int(0), "2147483647", Running, Live;
        "New connections that are accepted in a second. Further ones wait. \
         listener.name.NAME.max.connection.creation.rate limits one listener in addition."
    CONNECTIONS_MAX_IDLE_MS: i64 = "connections.max.idle.ms", LONG, "600000", AtStart, Live;
        "How long a connection may stay unused before it is closed. A negative time means for ever."
    SOCKET_REQUEST_MAX_BYTES: i32 = "socket.request.max.bytes", int(1), "104857600", AtStart, Live;
        "Largest request that is read."
    QUEUED_MAX_REQUEST_BYTES: i64 = "queued.max.request.bytes", LONG, "-1", AtStart, Live;
        "Memory for requests in work, over all connections. -1 takes a quarter of the machine's memory, at most 512 \
         MiB."
    QUEUED_MAX_REQUESTS: i32 = "queued.max.requests", int(1), "500", AtStart, Idle;
        "Requests that may wait before no more are read."
    SOCKET_LISTEN_BACKLOG_SIZE: i32 = "socket.listen.backlog.size", int(1), "50", AtStart, Idle;
        "Connections that may wait to be accepted."
    SOCKET_RECEIVE_BUFFER_BYTES: i32 = "socket.receive.buffer.bytes", INT, "102400", AtStart, Idle;
        "Receive buffer of a client's socket; -1 leaves it to the system."
    SOCKET_SEND_BUFFER_BYTES: i32 = "socket.send.buffer.bytes", INT, "102400", AtStart, Idle;
        "Send buffer of a client's socket; -1 leaves it to the system."
    SOCKET_CONNECTION_SETUP_TIMEOUT_MS: i64 = "socket.connection.setup.timeout.ms", LONG, "10000", AtStart, Idle;
        "How long a first attempt to connect to another node may take."
    SOCKET_CONNECTION_SETUP_TIMEOUT_MAX_MS: i64 = "socket.connection.setup.timeout.max.ms",
        LONG, "30000", AtStart, Idle;
        "How long any attempt to connect to another node may take, after failed ones."
}
