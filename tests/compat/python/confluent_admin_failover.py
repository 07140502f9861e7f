"""Connects an admin client to every broker, kills the one that it takes for the controller, and describes a topic.

usage: confluent_admin_failover.py BOOTSTRAP TOPIC PID_OF_NODE_1 PID_OF_NODE_2 ...
"""

import os
import signal
import sys
import time

from confluent_kafka.admin import AdminClient, ConfigResource

bootstrap, topic, *process_ids = sys.argv[1:]
# With the default, a second connection opens only by chance.
several_connections = {"bootstrap.servers": bootstrap, "enable.sparse.connections": False}
admin = AdminClient({**several_connections, "topic.metadata.refresh.interval.ms": 5000})
time.sleep(1)
controller = admin.describe_cluster(request_timeout=60).result().controller.id
os.kill(int(process_ids[controller - 1]), signal.SIGKILL)
# The client does not retry a request that it has sent on the old connection.
time.sleep(1)
resource = ConfigResource("topic", topic)
print(admin.describe_configs([resource], request_timeout=60)[resource].result()["cleanup.policy"].value)
