import { serve } from '@pawlhq/sdk'
import './order.js'

await serve()
