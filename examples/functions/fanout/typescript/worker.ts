import { serve } from '@pawlhq/sdk'
import './album.js'

await serve()
