# The topics of the connectors are <topic.prefix>.<schema or database>.<table>.
topic.defaults: |
  shop.*,avro.*,mysql.*,mariadb.* bayou.current.table=true
