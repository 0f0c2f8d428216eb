// Finds, creates and prunes the table pawl_steps, and checks the privileges of the current role.
import { messageOf } from './errors.js'

/** The query method of a pg pool or client. */
export interface Queryable {
  query(text: string, values?: unknown[]): Promise<{ rowCount: number | null; rows: Record<string, unknown>[] }>
}

/** Describes pawl_steps as one connection sees it. */
export interface Table {
  /** The name with its schema, which stays valid if the body changes search_path. It is empty for a missing table. */
  name: string
  /** The privileges that the grantee lacks, separated by spaces. */
  denied: string
  /** The current user, as an SQL identifier. */
  grantee: string
  /** The value of the setting "role", which is "none" for the login role. */
  role: string
  searchPath: string
}

export const stepPrivileges = ['SELECT', 'INSERT', 'UPDATE']

// All SDKs share this table. The result is NULL while the step runs, and empty if a compensation has blocked the key.
// PostgreSQL runs both statements in one transaction.
const createTable = `CREATE TABLE pawl_steps
  (key TEXT PRIMARY KEY, result TEXT, created TIMESTAMPTZ NOT NULL DEFAULT CURRENT_TIMESTAMP);
  CREATE INDEX IF NOT EXISTS pawl_steps_created ON pawl_steps (created)`
// This query returns one row, also if the table is missing. It needs no privileges, so it cannot abort a transaction.
const describeTable = `SELECT
  coalesce((SELECT relnamespace::regnamespace || '.pawl_steps' FROM pg_class WHERE oid = t), '') AS name,
  concat_ws(' ',
    CASE WHEN NOT has_any_column_privilege(t, 'SELECT') THEN 'SELECT' END,
    CASE WHEN NOT has_any_column_privilege(t, 'INSERT') THEN 'INSERT' END,
    CASE WHEN NOT has_any_column_privilege(t, 'UPDATE') THEN 'UPDATE' END,
    CASE WHEN NOT has_table_privilege(t, 'DELETE') THEN 'DELETE' END) AS denied,
  quote_ident(current_user) AS grantee, current_setting('role') AS role, current_setting('search_path') AS "searchPath"
  FROM to_regclass('pawl_steps') AS t`
const findIndex = `SELECT 1 FROM pg_index JOIN pg_class ON oid = indexrelid
  WHERE indrelid = to_regclass($1) AND relname = 'pawl_steps_created' AND indisvalid`
/** One transaction deletes at most this many rows, so that it holds its locks only briefly. */
const pruneBatch = 1000

export async function findTable(db: Queryable): Promise<Table> {
  const [row] = (await db.query(describeTable)).rows
  // The defaults serve a mock pool that returns no rows.
  return { name: 'pawl_steps', denied: '', grantee: '', role: '', searchPath: '', ...row }
}

/** Throws an error that states the fix, unless the table exists and the role has these privileges. */
export function requirePrivileges(table: Table, privileges: string[]): void {
  if (!table.name) throw new Error(explainAbsence(table))
  const denied = privileges.filter((privilege) => table.denied.split(' ').includes(privilege)).join(', ')
  if (!denied) return
  const fix = `as the table's owner, run: GRANT ${denied} ON ${table.name} TO ${table.grantee}`
  throw new Error(`the role ${table.grantee} lacks privileges on ${table.name}; ${fix}`)
}

function explainAbsence({ searchPath, grantee }: Table): string {
  return (
    `the table pawl_steps is not in the search_path (${searchPath}) of the role ${grantee}; ` +
    'call install() with a role that can create tables, or run the SQL under "Table and privileges" in the manual; ' +
    'if the table exists, add its schema to the search_path and grant USAGE on that schema'
  )
}

/** Creates the table only if it is missing, because even CREATE TABLE IF NOT EXISTS needs the CREATE privilege. */
export async function install(pool: Queryable): Promise<void> {
  const table = await findTable(pool)
  // A table on which the role has no privileges may belong to another application.
  if (table.name && table.denied !== 'SELECT INSERT UPDATE DELETE') return requirePrivileges(table, stepPrivileges)
  try {
    await pool.query(createTable)
  } catch (cause) {
    // The error does not matter if another process has created the table.
    if (!(await findTable(pool)).name) {
      const error = new Error(`${explainAbsence(table)} (CREATE TABLE failed: ${messageOf(cause)})`, { cause })
      throw Object.assign(error, { code: (cause as { code?: unknown }).code })
    }
  }
  requirePrivileges(await findTable(pool), stepPrivileges)
}

/** Deletes the rows that are older than the given age in batches, and returns their number. */
export async function prune(pool: Queryable, seconds: number): Promise<number> {
  const table = await findTable(pool)
  requirePrivileges(table, ['SELECT', 'DELETE'])
  // The cutoff is fixed, so that the loop ends while steps add rows.
  const { rows } = await pool.query('SELECT (extract(epoch FROM now()) - $1)::text AS cutoff', [seconds])
  const indexed = (await pool.query(findIndex, [table.name])).rows.length > 0
  return (indexed ? pruneByAge : pruneByKey)(pool, table.name, rows[0]?.cutoff)
}

/** Reads only the old rows, through the index pawl_steps_created. */
async function pruneByAge(pool: Queryable, table: string, cutoff: unknown): Promise<number> {
  const oldest = `SELECT key FROM ${table} WHERE created < to_timestamp($1) ORDER BY created LIMIT ${pruneBatch}`
  for (let total = 0; ;) {
    // With IN, PostgreSQL may scan the whole table for a hash join.
    const { rowCount } = await pool.query(`DELETE FROM ${table} WHERE key = ANY (ARRAY(${oldest}))`, [cutoff])
    if (!rowCount) return total
    total += rowCount
  }
}

/** Reads a table without that index once, in primary key order. pruneByAge would scan it for every batch. */
async function pruneByKey(pool: Queryable, table: string, cutoff: unknown): Promise<number> {
  const batch = `SELECT key FROM ${table} WHERE key > $1 ORDER BY key LIMIT ${pruneBatch}`
  const statement = `DELETE FROM ${table} WHERE key > $1 AND key <= $2 AND created < to_timestamp($3)`
  for (let total = 0, after = ''; ;) {
    const last = (await pool.query(`SELECT max(key) AS last FROM (${batch}) AS batch`, [after])).rows[0]?.last
    if (typeof last !== 'string') return total
    total += (await pool.query(statement, [after, last, cutoff])).rowCount ?? 0
    after = last
  }
}
