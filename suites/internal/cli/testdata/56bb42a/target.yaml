helpers: {namespace: tools, nodeSelector: {pool: tools}, tolerations: [{key: pool, operator: Equal, value: tools, effect: NoSchedule}], imagePullSecrets: [mirror]}
