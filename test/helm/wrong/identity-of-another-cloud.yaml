# expect: store.identity.gcp requires a store.url that starts with gs://
store: { url: s3://lake, identity: { gcp: { serviceAccount: a@b.iam.gserviceaccount.com } } }
