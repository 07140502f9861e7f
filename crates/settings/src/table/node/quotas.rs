use crate::table::*;

settings! {
    OfNode:
    QUOTA_WINDOW_NUM: i32 = "quota.window.num", int(1), "11", AtStart, Live;
        "Number of sample windows for client quotas."
    QUOTA_WINDOW_SIZE_SECONDS: i32 = "quota.window.size.seconds", int(1), "1", AtStart, Live;
        "Length of a sample window for client quotas."
    CONTROLLER_QUOTA_WINDOW_NUM: i32 = "controller.quota.window.num", int(1), "11", AtStart, Live;
        "Number of sample windows for controller mutation quotas."
    CONTROLLER_QUOTA_WINDOW_SIZE_SECONDS: i32 = "controller.quota.window.size.seconds", int(1), "1", AtStart, Live;
        "Length of a sample window for controller mutation quotas."
    CLIENT_QUOTA_CALLBACK_CLASS: String = "client.quota.callback.class", CLASS, none, AtStart, Idle;
        "Class that determines client quotas."
    CREATE_TOPIC_POLICY_CLASS_NAME: String = "create.topic.policy.class.name", CLASS, none, AtStart, Idle;
        "Policy class that validates topic creation."
    ALTER_CONFIG_POLICY_CLASS_NAME: String = "alter.config.policy.class.name", CLASS, none, AtStart, Idle;
        "Policy class that validates configuration changes."
}
