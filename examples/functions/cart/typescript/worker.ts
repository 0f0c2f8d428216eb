import { serve } from '@pawlhq/sdk'
import './cart.js'

await serve()
