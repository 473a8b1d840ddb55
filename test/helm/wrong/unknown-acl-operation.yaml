# expect: acls
authorization: { enabled: true, acls: ['TOPIC:LITERAL:a ALLOW REED * User:ann'] }
