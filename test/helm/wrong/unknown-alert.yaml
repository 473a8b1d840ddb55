# expect: unknown alert BayouSleeps
prometheusRule: { enabled: true, without: [BayouDown, BayouSleeps] }
