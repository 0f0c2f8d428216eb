import { serve } from '@pawlhq/sdk'
import './agent.js'

await serve()
