// Transactional steps for node-postgres (pg). The application supplies the pool, so the SDK does not import pg.
import { randomUUID } from 'node:crypto'
import { setTimeout } from 'node:timers/promises'
import { attempt } from './attempt.js'
import { type Step, step, type StepOptions } from './declarations.js'
import { type Duration, toMillis } from './duration.js'
import { messageOf, Terminal } from './errors.js'
import { parse, stringify } from './json.js'
import { decode, encode, type Schema } from './payload.js'
import {
  findTable,
  install,
  prune,
  type Queryable,
  requirePrivileges,
  stepPrivileges,
  type Table,
} from './postgres-table.js'
import { type Declaration, spec, stepsUndoneBy } from './spec.js'
import { currentStep } from './step-scope.js'
import { classicTerminal } from './terminal-errors.js'
import type { InputOf, MustBeJson, OutputOf, Result } from './types.js'
import { validated } from './validation.js'
import { CodeMismatch } from './worker/step-run.js'

export type { Queryable }

const insert = (table: string) => `INSERT INTO ${table} (key, result) VALUES ($1, $2) ON CONFLICT (key)`
const setLocalRole = `SELECT set_config('role', $1, true)`
/** The open transaction of each tx that a body has received. */
const transactions = new WeakMap<Queryable, Transaction>()

/** The delays between retries add up to at most a second. The step's own retries handle longer contention. */
const maxRetries = 10
const maxCauses = 16
/** The SQLSTATE codes of a serialization failure and a deadlock. */
const conflicts = ['40001', '40P01']
const missingSavepoint = ['25P01', '3B001']
const isolationLevels = ['READ COMMITTED', 'REPEATABLE READ', 'SERIALIZABLE'] as const
const transactionControl = /^\s*(begin|start|commit|end|abort|rollback(?!(\s+\w+)?\s+to\b))\b/i
const overlapped = 'the step has changed its role, so it must await committed before it runs another query or returns'
const ended =
  'the step ended its own transaction, so its writes may be incomplete; remove COMMIT and ROLLBACK from the step'

/** The methods of pg.Pool that the SDK uses. */
export interface Pool extends Queryable {
  connect(): Promise<PoolClient>
}

/** The methods of pg.PoolClient that the SDK uses. */
export interface PoolClient extends Queryable {
  release(destroy?: boolean): void
  on(event: 'error', listener: () => void): unknown
  off(event: 'error', listener: () => void): unknown
}

/** The options of pawl.step, and the isolation level. */
export interface TransactionOptions extends StepOptions {
  /** The default is the database's isolation level. */
  isolation?: (typeof isolationLevels)[number]
}

/** Declares transactional steps. Tx has the pool's query method, which runs in the step's transaction. */
export interface Database<Tx> {
  /**
   * Declares a step whose writes commit at most once, and exactly once if the call completes. Callers omit tx.
   *
   * An error or an invalid result rolls the transaction back. After a serialization failure or a deadlock, the body
   * runs again up to ten times in the same attempt. It must therefore have no effects outside tx, and must not modify
   * its input. A call from another step fails, and a call outside a worker is not deduplicated.
   */
  step<In = void, Out = void>(
    name: string,
    body: ((tx: Tx, input: In) => Out) & MustBeJson<In> & MustBeJson<Awaited<Out>>,
  ): Step<In, Result<Awaited<Out>>>
  step<I extends Schema, O extends Schema>(
    name: string,
    options: TransactionOptions & { input: I; output: O },
    body: (tx: Tx, input: OutputOf<I>) => PromiseLike<InputOf<O>>,
  ): Step<InputOf<I>, OutputOf<O>>
  step<I extends Schema, Out = void>(
    name: string,
    options: TransactionOptions & { input: I },
    body: ((tx: Tx, input: OutputOf<I>) => Out) & MustBeJson<Awaited<Out>>,
  ): Step<InputOf<I>, Result<Awaited<Out>>>
  step<O extends Schema, In = void>(
    name: string,
    options: TransactionOptions & { output: O },
    body: ((tx: Tx, input: In) => PromiseLike<InputOf<O>>) & MustBeJson<In>,
  ): Step<In, OutputOf<O>>
  step<In = void, Out = void>(
    name: string,
    options: TransactionOptions,
    body: ((tx: Tx, input: In) => Out) & MustBeJson<In> & MustBeJson<Awaited<Out>>,
  ): Step<In, Result<Awaited<Out>>>
  /**
   * Creates the table pawl_steps if it does not exist, and checks that the role has the privileges that steps need. If
   * the table is in the search_path, no DDL runs. Several processes may call it at the same time.
   */
  install(): Promise<void>
  /**
   * Deletes the keys that are older than olderThan, and returns their number. A call whose key was deleted can commit
   * again, so olderThan must exceed the duration of the longest execution plus the retention period. Each transaction
   * deletes at most 1,000 keys.
   */
  prune(olderThan: Duration): Promise<number>
  /**
   * Reports whether the call that this compensation undoes has committed. If it has not, its key is blocked, so that a
   * late attempt cannot commit. The compensation must be declared on a transactional step of the same database.
   *
   * @throws `Terminal` if no commit is recorded and the call may belong to a step that is not transactional.
   */
  committed(tx: Tx): Promise<boolean>
}

interface Transaction {
  client: Queryable
  table: Table
  /** True while the SDK has replaced the body's role with the initial one. */
  roleSwitched: boolean
}

type Body = (tx: Queryable, input: unknown) => unknown
type Options = TransactionOptions & { output?: Schema }

/** Returns the transactional steps of a pg.Pool. It does not connect. */
export function database<P extends Pool>(pool: P): Database<Pick<P, 'query'>> {
  if (typeof pool?.connect !== 'function' || !('totalCount' in pool)) {
    throw new TypeError('database needs a connection pool; pass new pg.Pool(...)')
  }
  const declare = (name: string, ...rest: [Body] | [Options, Body]) =>
    rest.length === 1 ? declareStep(pool, name, {}, ...rest) : declareStep(pool, name, ...rest)
  return {
    step: declare as Database<Pick<P, 'query'>>['step'],
    install: () => install(pool),
    async prune(olderThan) {
      const millis = toMillis(olderThan)
      if (millis <= 0) throw new RangeError(`olderThan is ${olderThan}; it must be positive`)
      return prune(pool, millis / 1000)
    },
    async committed(tx) {
      const key = attempt().compensatedKey
      if (!key) throw classicTerminal('retry', 'committed works only in a compensation that is declared on its step')
      const open = transactions.get(tx)
      const stored = open
        ? withInitialRole(open, () => claim(open.client, open.table.name, key, ''))
        : claim(tx, 'pawl_steps', key, '')
      if (await stored) return true
      checkUndoesTransactions(attempt().step)
      return false
    },
  }
}

/** Throws unless all steps with this compensation record their commits. Otherwise a missing row proves nothing. */
function checkUndoesTransactions(compensation: string): void {
  const steps = stepsUndoneBy(compensation)
  const other = steps.find(({ transactional }) => !transactional)
  if (steps.length > 0 && !other) return
  const problem = other
    ? `${compensation} undoes the step ${other.name}, which is not transactional; give that step a compensation that does not call committed`
    : `this process declares no transactional step with the compensation ${compensation}; import the module of that step`
  throw classicTerminal('retry', `committed cannot determine whether the call took effect: ${problem}`)
}

function declareStep(pool: Pool, name: string, { isolation, ...options }: Options, body: Body): unknown {
  validated(declareStep, `step ${name}`, () => {
    if (typeof body !== 'function') throw new TypeError('the last argument must be the body')
    if (isolation !== undefined && !isolationLevels.includes(isolation)) {
      throw new TypeError(`isolation is ${isolation}; the allowed values are ${isolationLevels.join(', ')}`)
    }
  })
  const begin = isolation ? `BEGIN ISOLATION LEVEL ${isolation}` : 'BEGIN'
  const declare = step as (name: string, options: StepOptions, body: (input: unknown) => unknown) => Declaration
  const declaration = declare(name, options, async (input) => {
    const current = attempt()
    const scope = currentStep(name)
    // A recursive call would wait for its own key forever.
    if (current.lease && (scope?.inTransaction || ![name, ...(options.was ?? [])].includes(current.step))) {
      throw classicTerminal(
        'retry',
        `the transactional step ${name} cannot run inside another step; call it from a function`,
      )
    }
    const key = current.lease ? current.idempotencyKey : randomUUID()
    const run = async (tx: Queryable) => encodeResult(await body(tx, input), options.output)
    if (scope) scope.inTransaction = true
    try {
      return decode(
        await retry(conflicts, () => transaction(pool, begin, current.signal, (client) => runOnce(client, key, run))),
        {},
      )
    } finally {
      if (scope) scope.inTransaction = false
    }
  })
  declaration[spec].transactional = true
  return declaration
}

async function encodeResult(result: unknown, schema?: Schema): Promise<string> {
  try {
    const text = encode(result)
    stringify(parse(text)) // The wrapper object counts towards the nesting limit.
    if (schema) await decode(text, { schema })
    return text
  } catch (error) {
    throw new CodeMismatch(`output: ${messageOf(error)}`, { type: 'Error' })
  }
}

async function transaction<T>(
  pool: Pool,
  begin: string,
  signal: AbortSignal,
  run: (client: Queryable) => Promise<T>,
): Promise<T> {
  const client = await pool.connect()
  let broken = false
  const markBroken = () => void (broken = true)
  client.on('error', markBroken) // Without a listener, a lost connection would end the process.
  let released = false
  const release = (destroy: boolean) => {
    if (!released) client.release(destroy)
    released = true
  }
  // Closing the connection rolls the transaction back, even if the body never returns.
  const disconnect = () => release(true)
  signal.addEventListener('abort', disconnect)
  try {
    signal.throwIfAborted()
    await client.query(begin)
    const result = await run(client)
    signal.throwIfAborted()
    signal.removeEventListener('abort', disconnect) // An interrupted COMMIT would have an unknown outcome.
    await client.query('COMMIT')
    return result
  } catch (error) {
    if (released) throw signal.reason
    await client.query('ROLLBACK').catch(markBroken)
    throw error
  } finally {
    signal.removeEventListener('abort', disconnect)
    release(broken)
    client.off('error', markBroken)
  }
}

/** Runs the body and stores its result, unless the key already has a result. */
async function runOnce(client: Queryable, key: string, body: (tx: Queryable) => Promise<string>): Promise<string> {
  const table = await findTable(client)
  requirePrivileges(table, stepPrivileges)
  const stored = await claim(client, table.name, key, null)
  if (stored === '') throw new Terminal('the call cannot commit, because its compensation has already run')
  if (stored) return stored
  // The savepoint disappears if the body runs COMMIT or ROLLBACK in a form that transactionControl does not match.
  await client.query('SAVEPOINT pawl_step')
  let running = true
  const whileRunning = (...args: Parameters<Queryable['query']>) => {
    if (!running) throw new TypeError('the transaction has ended; await every query before the step returns')
    return client.query(...args)
  }
  const open: Transaction = { client: { query: whileRunning }, table, roleSwitched: false }
  const query = (...args: Parameters<Queryable['query']>) => {
    if (running && open.roleSwitched) throw new TypeError(overlapped)
    if (running && transactionControl.test((args[0] as { text?: string }).text ?? args[0])) {
      throw classicTerminal('retry', 'a transactional step cannot begin, commit or roll back; return or throw instead')
    }
    return whileRunning(...args)
  }
  const tx = { query }
  transactions.set(tx, open)
  const result = await body(tx).finally(() => (running = false))
  if (open.roleSwitched) throw new TypeError(overlapped)
  await client.query('RELEASE SAVEPOINT pawl_step').catch((error: unknown) => {
    throw hasCode(error, missingSavepoint) ? classicTerminal('park', ended) : error
  })
  // An UPDATE would take predicate locks, which make unrelated serializable steps conflict.
  const store = `${insert(table.name)} DO UPDATE SET result = excluded.result`
  await withInitialRole({ ...open, client }, () => client.query(store, [key, result]))
  return result
}

/**
 * Calls run under the role that found the table. It then restores the role that the body has set, because later
 * statements and deferred triggers must not gain the worker's privileges.
 */
async function withInitialRole<T>(open: Transaction, run: () => Promise<T>): Promise<T> {
  const { client, table } = open
  const role = (await client.query(`SELECT current_setting('role') AS role`)).rows[0]?.role
  if (role === table.role) return run()
  if (open.roleSwitched) throw new TypeError(overlapped)
  open.roleSwitched = true
  const restore = () => client.query(setLocalRole, [role]).finally(() => (open.roleSwitched = false))
  await client.query(setLocalRole, [table.role])
  const result = await run().catch(async (error: unknown) => {
    await restore().catch(() => {}) // An aborted transaction refuses this and every later statement.
    throw error
  })
  await restore()
  return result
}

/** Inserts a key, or returns its stored result. It waits while another open transaction holds the key. */
async function claim(tx: Queryable, table: string, key: string, result: string | null): Promise<string | undefined> {
  if ((await tx.query(`${insert(table)} DO NOTHING`, [key, result])).rowCount === 1) return undefined
  const [row] = (await tx.query(`SELECT result FROM ${table} WHERE key = $1`, [key])).rows
  if (!row) throw new Error('the stored result was deleted from pawl_steps')
  if (typeof row.result !== 'string') throw classicTerminal('park', ended)
  return row.result
}

async function retry<T>(codes: string[], run: () => Promise<T>): Promise<T> {
  for (let retries = 0; ; retries++) {
    try {
      return await run()
    } catch (error) {
      if (retries === maxRetries || !hasCode(error, codes)) throw error
    }
    await setTimeout(Math.random() * 2 ** retries)
  }
}

/** Reports whether an error or one of its causes has one of these SQLSTATE codes. */
function hasCode(error: unknown, codes: string[]): boolean {
  for (let depth = 0; error instanceof Error && depth < maxCauses; depth++, error = error.cause) {
    if ('code' in error && codes.includes(String(error.code))) return true
  }
  return false
}
