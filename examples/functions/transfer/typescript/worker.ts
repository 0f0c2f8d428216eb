import { serve } from '@pawlhq/sdk'
import './transfer.js'

await serve()
