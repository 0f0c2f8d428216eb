import { serve } from '@pawlhq/sdk'
import { mailer } from './link.js'

// This mailer prints each email instead of sending it.
await serve({ resources: [mailer.provide((to, text) => console.log(`To ${to}: ${text}`))] })
