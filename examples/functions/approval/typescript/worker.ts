import { serve } from '@pawlhq/sdk'
import './expense.js'

await serve()
