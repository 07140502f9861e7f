use crate::table::*;

settings! {
    OfNode:
    LINK_CONFIG_DIR: String = "link.config.dir", TEXT, none, AtStart, Live WhereSet, Raftsman;
        "Directory from which cluster links may read keystores, truststores, token files and referenced secrets. If it \
         is not set, links cannot use files."
    LINK_CREDENTIALS_KEY: String = "link.credentials.key", PASSWORD, none, AtStart, Live WhereSet, Raftsman;
        "Secret of at least 32 characters with which cluster links encrypt their source credentials in the metadata \
         log; identical on all brokers."
    LINK_CREDENTIALS_OLD_KEY: String = "link.credentials.old.key", PASSWORD, none, AtStart, Live WhereSet, Raftsman;
        "Second secret for use while you rotate link.credentials.key. Brokers use it only to decrypt credentials."
    LINK_SYNC_INTERVAL_MS: i32 = "link.sync.interval.ms", int(10), "5000", AtStart, Live WhereSet, Raftsman;
        "How often cluster links copy new topics, topic settings, group offsets, ACLs and quotas."
}
