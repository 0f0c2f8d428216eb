// Serves all imported functions and steps. It connects to PAWL_ADDR, or to 127.0.0.1:8080.
import { serve } from '@pawlhq/sdk'
import './orders.js'

// The name of the application keeps its steps on its own workers. PAWL_BUILD=NAME/ID pins a build of it.
await serve({ build: '{{application}}' })
