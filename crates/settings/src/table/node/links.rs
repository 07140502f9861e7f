use crate::table::*;

settings! {
    OfNode:
    LINK_CONFIG_DIR: String = "link.config.dir", TEXT, none, AtStart, Live WhereSet;
        "Directory from which cluster links may read keystores, truststores and token files. If it is not set, links \
         cannot use files."
    LINK_SYNC_INTERVAL_MS: i32 = "link.sync.interval.ms", int(10), "5000", AtStart, Live WhereSet;
        "How often cluster links copy new topics, topic settings, group offsets, ACLs and quotas."
}
