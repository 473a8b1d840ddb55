# expect: authorization\.acls requires
authorization: { acls: ['TOPIC:LITERAL:a ALLOW READ * User:b'] }
