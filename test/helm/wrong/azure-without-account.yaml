# expect: store.account is required if store.url starts with az://
store: { url: az://lake }
