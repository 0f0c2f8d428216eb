// Serves the programs of test/ledger under Google's Functions Framework, which is installed in test/serverless.
import * as functions from '@google-cloud/functions-framework'
import { getTestServer } from '@google-cloud/functions-framework/testing'
import * as pawl from '../../../../sdk/typescript/dist/esm/index.js'
import '../../../ledger/programs/typescript/interpreter.mjs'

functions.http('pawl', pawl.nodeHandler({ maxDuration: '2m', stepBudget: '100s', concurrency: 1000, leaseTime: '6s' }))
getTestServer('pawl').listen(Number(process.env.PORT), '127.0.0.1')
