# expect: topic names a.b and a_b collide
topics: [{ name: a.b }, { name: a_b }]
