# Each tenant has a token budget. A call reserves 200 tokens, and is then charged with the tokens that it has used.
- policy: support_tokens
  taskTypes: [support.model]
  key: ${workflow.input.tenant}
  fair: true
  rate: {limit: 200000, seconds: 60, cost: "${output.usage.total}", reserve: 200}
  overrides:
    trial: {rate: {limit: 500, seconds: 60}}

# If the provider is down or sends 429, calls wait instead of using up their retries.
- policy: support_provider
  taskTypes: [support.model]
  key: ${input.model}
  circuitBreaker: {}
  retryAfter: {maxSeconds: 300}
