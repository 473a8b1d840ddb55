"""set_group_config.py BROKERS GROUP NAME=VALUE"""
import sys

from confluent_kafka.admin import AdminClient, AlterConfigOpType, ConfigEntry, ConfigResource

brokers, group, config = sys.argv[1:]
admin = AdminClient({"bootstrap.servers": brokers})
entry = ConfigEntry(*config.split("="), incremental_operation=AlterConfigOpType.SET)
for change in admin.incremental_alter_configs([ConfigResource("group", group, incremental_configs=[entry])]).values():
    change.result()
