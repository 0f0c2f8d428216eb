import { serve } from '@pawlhq/sdk'
import './trip.js'

await serve()
