import { render } from 'preact'
import { followLinks } from './address'
import { watchSession } from './api/session'
import { listenToKeys } from './keys'
import { Shell } from './shell'
import { escapeRenderedText } from './ui/controls'
import './style/base.css'
import './style/frame.css'
import './style/parts.css'
import './style/views.css'

watchSession()
escapeRenderedText()
followLinks()
listenToKeys()
render(<Shell />, document.getElementById('console')!)
