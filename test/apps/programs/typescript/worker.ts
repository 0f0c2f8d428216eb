// The remote-controlled TypeScript worker. test/apps/doc.go describes its protocol.
import * as pawl from '@pawlhq/sdk'
import { database } from '@pawlhq/sdk/postgres'
import assert from 'node:assert/strict'
import pg from 'pg'

const pool = new pg.Pool({ connectionString: process.env.DATABASE_URL })
const db = database(pool)
await Promise.all([db.install(), db.install(), db.install()])
if (process.argv.includes('install')) process.exit()

async function report(event: string): Promise<string> {
  const url = `${process.env.SCRIPT_URL}/${pawl.attempt().executionId}`
  return (await fetch(url, { method: 'POST', body: event })).text()
}

async function interpret(tx: Pick<pg.Pool, 'query'>, event: string): Promise<unknown> {
  for (; ; event = 'ok') {
    const [command, argument = ''] = (await report(event)).split(/ (.*)/s)
    if (command === 'sql') await tx.query(argument)
    else if (command === 'ignore') await tx.query(argument).catch(() => {})
    else if (command === 'return') return pawl.parseJson(argument)
    else if (command === 'committed') assert.ok(await db.committed(tx), 'the call has not committed')
    else if (command === 'overlap')
      await Promise.all([db.committed(tx), tx.query('SELECT 1').then(() => tx.query('SELECT 2'))])
    else if (command === 'invalid') return NaN
    else if (command === 'recurse') return book()
    else if (command === 'commit') await tx.query({ text: 'COMMIT' })
    else if (command === 'checkpoint') pawl.checkpoint(1)
    else if (command === 'heartbeat') {
      pawl.checkpoint()
      assert.equal(pawl.lastCheckpoint(), undefined)
    } else throw new Error('injected failure')
  }
}

const book = db.step('book', { was: ['old_book'] }, (tx) => interpret(tx, 'begin'))
const undo = db.step('undo', async (tx) => interpret(tx, (await db.committed(tx)) ? 'committed' : 'not committed'))
const options = { isolation: 'SERIALIZABLE', compensation: undo } as const
const serializable = db.step('serializable', options, (tx) => interpret(tx, 'begin'))
pawl.step('outer', () => book())
pawl.step('prune', () => db.prune('1h'))
pawl.fn('transfer', () => book())
pawl.fn('saga', () => serializable())

// These checks cover the parts of the API that only TypeScript has.
let lateQuery = (): unknown => undefined
const double = db.step('double', async (tx, n: number) => {
  lateQuery = () => tx.query('SELECT 1')
  await tx.query('SAVEPOINT own')
  await tx.query('ROLLBACK TO SAVEPOINT own')
  return (await tx.query<{ n: number }>('SELECT 2 * $1 AS n', [n])).rows[0].n
})
assert.deepEqual([await double(1), await double(2)] satisfies number[], [2, 4])
assert.throws(lateQuery, /the transaction has ended/)
// @ts-expect-error A client is not a pool.
assert.throws(() => database(new pg.Client()), /needs a connection pool/)
// @ts-expect-error The isolation level is unknown.
assert.throws(() => db.step('wrong', { isolation: 'SNAPSHOT' }, () => {}), /worker.js:\d+.*allowed values/)

await pawl.serve({
  middleware: [
    async (attempt, next) => {
      pawl.checkpoint(1)
      await report(`started ${attempt.idempotencyKey}`)
      const result = next()
      const event = await result.then(() => 'returned').catch((error) => `failed ${error}`)
      if ((await report(event)) === 'fail') throw new pawl.Terminal('injected failure')
      return result
    },
  ],
})
