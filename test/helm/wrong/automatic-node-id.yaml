# expect: node.id must be a number
{ store: { url: s3://lake }, config: { node.id: auto } }
