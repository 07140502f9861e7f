use crate::table::*;

settings! {
    OfNode:
    QUOTA_WINDOW_NUM: i32 = "quota.window.num", int(1), "11", AtStart, Live;
        "Samples that clients' quotas are measured with."
    QUOTA_WINDOW_SIZE_SECONDS: i32 = "quota.window.size.seconds", int(1), "1", AtStart, Live;
        "Seconds that a sample of a client's quota covers."
    CONTROLLER_QUOTA_WINDOW_NUM: i32 = "controller.quota.window.num", int(1), "11", AtStart, Live;
        "Samples that quotas for creating and deleting topics are measured with."
    CONTROLLER_QUOTA_WINDOW_SIZE_SECONDS: i32 = "controller.quota.window.size.seconds", int(1), "1", AtStart, Live;
        "Seconds that a sample of those quotas covers."
    CLIENT_QUOTA_CALLBACK_CLASS: String = "client.quota.callback.class", CLASS, none, AtStart, Idle;
        "Class that decides about clients' quotas."
    CREATE_TOPIC_POLICY_CLASS_NAME: String = "create.topic.policy.class.name", CLASS, none, AtStart, Idle;
        "Class that may refuse new topics."
    ALTER_CONFIG_POLICY_CLASS_NAME: String = "alter.config.policy.class.name", CLASS, none, AtStart, Idle;
        "Class that may refuse changes of settings."
}
