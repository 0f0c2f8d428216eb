// What needs no browser.
import { execFileSync } from 'node:child_process'
import { expect, test } from '@playwright/test'
import { entriesOf, usageOf } from '../src/agent/records'
import { matches } from '../src/api/pattern'
import type { Task } from '../src/api/types'
import { toJson, toYaml } from '../src/definition/yaml'
import { ticksOf } from '../src/execution/axis'
import { idleSpans, scaleOf } from '../src/execution/scale'
import { cause, duration, shellWord, shortId } from '../src/format'
import { layout, overlaps } from '../src/graph/layout'
import { flatten, stepsOf } from '../src/graph/steps'
import { members, parse, pretty, stringify } from '../src/json'
import { inputForm, problemsOf } from '../src/definition/parameters'
import { answerForm } from '../src/pages/answer'
import { complete, executionFields } from '../src/search/complete'
import { localPath } from '../src/session/path'

test('a star in a pattern matches anything except a colon', () => {
  const names = ['email', 'email_eu', 'email:charge', 'eu:email', 'e.ail', '']
  const matching = (pattern: string) => names.filter((name) => matches(pattern, name))
  expect(matching('*')).toEqual(names)
  expect(matching('email*')).toEqual(['email', 'email_eu'])
  expect(matching('*:email')).toEqual(['eu:email'])
  expect(matching('e*l*u')).toEqual(['email_eu'])
  expect(matching('e.ail')).toEqual(['e.ail'])
  expect(matching('email*l')).toEqual([])
})

test('a shell reads a quoted word as the original text', () => {
  const words = [
    '',
    'a b',
    "it's",
    '$(echo x)',
    '`echo x`',
    '"',
    '\\',
    '~',
    '=ls',
    '*',
    '#',
    'é',
    'a\n\tb',
    "\x1b[0m'\\n`",
    '\u202ea\r',
  ]
  const line = words.map(shellWord).join(' ')
  expect(execFileSync('bash', ['-c', `printf '%s\\0' ${line}`], { encoding: 'utf8' })).toBe(words.join('\0') + '\0')
  expect(line.replace(/[\n\t]/g, '')).toMatch(/^[ -~é]+$/)
  expect(shellWord('=ls')).toBe("'=ls'")
})

test('a return address leads only to a page of the console', () => {
  expect(localPath('/executions?status=FAILED')).toBe('/executions?status=FAILED')
  for (const address of [
    undefined,
    'queues',
    '//127.0.0.2',
    '/\\127.0.0.2',
    '/\t/127.0.0.2',
    'https://127.0.0.2',
    '/login',
  ])
    expect(localPath(address)).toBe('/')
})

test('payloads are indented and taken apart without losing a digit', () => {
  const value = { a: [1, { 'b"{': 'x,]\\' }, []], c: {}, d: null }
  expect(pretty(JSON.stringify(value))).toBe(JSON.stringify(value, null, 2))
  expect(members('{"n": 12345678901234567890, "l": [1.10, {"a": ":"}], "e": {}}')).toEqual([
    ['n', '12345678901234567890'],
    ['l', '[1.10,{"a":":"}]'],
    ['e', '{}'],
  ])
  expect(members('[ ]')).toEqual([])
})

test('durations, ids and reasons are short', () => {
  expect([0.44, 999.7, 61_000, 7_200_000, 90_000_000].map(duration)).toEqual([
    '0.4 ms',
    '1 s',
    '1 min 1 s',
    '2 h',
    '1 d 1 h',
  ])
  expect(
    [
      '00000000-001c-8000-8000-000000000000',
      '00000010-8000-8000-8000-001000000000',
      '00000010-8000-8000-8000-000000000000',
      '01a2b3c4-d5e6-8000-8005-f17000000000',
    ].map(shortId),
  ).toEqual(['001c', '10-8000…10', '10-8000', 'c4-d5e6-f17'])
  expect(cause("Task 1 failed with status: FAILED and reason: 'it's down'")).toBe("it's down")
})

test('completion offers what can come next', () => {
  const options = (text: string) => complete(text, executionFields(['order', "Ada's flow"])).options
  expect(options('stat')).toEqual(['status'])
  expect(options('(status=fa')).toEqual(['FAILED'])
  expect(options('status IN (FAILED, tim')).toEqual(['TIMED_OUT'])
  expect(options('status IN (FAILED ')).toEqual([',', ')'])
  expect(options("correlationId = 'a and b' ")).toEqual(['AND', 'OR'])
  expect(options('version = 1 and workflowType = ')).toEqual(['order', "'Ada\\'s flow'"])
  expect(options('new york ')).toEqual([])
  expect(options('constructor = ')).toEqual([])
})

test('a wait of days leaves the width to the work around it', () => {
  const days = 3 * 86_400_000
  const idle = idleSpans(
    [0, days + 100],
    [
      [days, days + 100],
      [0, 40],
      [50, 100],
    ],
  )
  expect(idle).toEqual([[100, days]])
  const scale = scaleOf([0, days + 100], idle)
  expect([-5, 100, days, 2 * days].map((time) => scale.at(time).toFixed(2))).toEqual(['0.00', '0.45', '0.55', '1.00'])
  expect(scale.time(scale.at(days + 30))).toBeCloseTo(days + 30)
  expect(scaleOf([1000, 3000], idle).at(2000)).toBe(0.5)
  expect(scaleOf([7, 7], []).at(7)).toBe(0)
})

test('every step of a random definition is drawn, and none over another', () => {
  let seed = 1
  const below = (n: number) => (seed = (seed * 48271) % 2147483647) % n
  const sequence = (depth: number): object[] =>
    Array.from({ length: below(4) }, () => {
      const inner = () => sequence(depth - 1)
      switch (below(depth ? 5 : 2)) {
        case 1:
          return { type: 'FORK_JOIN_DYNAMIC' }
        case 2:
          return { type: 'FORK_JOIN', forkTasks: Array.from({ length: below(4) }, inner) }
        case 3:
          return { type: 'SWITCH', decisionCases: { a: inner() }, defaultCase: inner() }
        case 4:
          return { type: 'DO_WHILE', loopOver: inner() }
        default:
          return {}
      }
    })
  for (let run = 0; run < 200; run++) {
    const steps = stepsOf(JSON.stringify({ tasks: sequence(3) }))
    const { nodes, width, height } = layout(steps)
    expect(nodes.length).toBe(flatten(steps).length)
    expect(
      nodes.filter(
        (a) =>
          a.x < 0 || a.x + a.width > width || a.y + a.height > height || nodes.some((b) => a !== b && overlaps(a, b)),
      ),
    ).toEqual([])
  }
  expect(layout(stepsOf('{"tasks": [null, 3, {"type": "SWITCH", "decisionCases": 1}]}')).nodes.length).toBe(3)
})

test('an answer has the types of its schema', () => {
  const form = answerForm(
    JSON.stringify({
      properties: {
        a: { type: 'number' },
        b: { type: 'integer' },
        c: { enum: [1, 'x'] },
        d: { type: 'boolean' },
        e: { type: 'string' },
        f: { type: 'array' },
      },
    }),
  )
  const values = { a: '-.5', b: '009007199254740993', c: '1', d: '', e: '', f: '[1]' }
  expect(form.answer(values)).toBe('{"a":-0.5,"b":9007199254740993,"c":1,"d":false,"f":[1]}')
  expect(() => form.answer({ ...values, f: '[' })).toThrow('f: invalid JSON')
})

test('an input form omits empty optional fields, and keeps exact numbers', () => {
  const text = { type: 'string' }
  const form = inputForm({
    $ref: '#/$defs/Node',
    $defs: {
      Node: {
        type: 'object',
        properties: {
          id: { type: 'integer' },
          note: { type: ['string', 'null'] },
          gift: { type: 'boolean', default: true },
          tags: { type: 'array', items: text },
          next: { anyOf: [{ $ref: '#/$defs/Node' }, { type: 'null' }] },
        },
        required: ['id', 'note'],
      },
    },
  })!
  expect(form.parameters.filter(({ field }) => field.required).map(({ path }) => path)).toEqual([['id']])
  expect(form.parameters.at(-1)!.field).toMatchObject({ label: 'next.next.next', kind: 'code' })
  expect(form.encode({})).toBe('{"note":null}')
  const json = '{"id":9007199254740993,"note":null,"gift":false,"tags":["a"],"next":{"id":2,"note":"x"}}'
  expect(form.encode(form.decode(json)!)).toBe(json)
  for (const other of ['{"id":"1","note":null}', '{"note":""}', '{"note":null,"x":1}', '[]', '{'])
    expect(form.decode(other), other).toBeUndefined()
  const problems =
    'input: The input does not match schema tree version 1: next lacks id; tags[0] is number, allowed is string'
  expect(form.parameters.flatMap((p) => problemsOf(p, problems).map((m) => `${p.field.label}: ${m}`))).toEqual([
    'tags: tags[0] is number, allowed is string',
    'next.id: A value is required.',
  ])
})

test('an input form wraps a scalar, and is not offered for maps and unions', () => {
  const wrapper = { type: 'object', properties: { result: { type: 'string' } }, required: ['result'] }
  const { parameters, encode } = inputForm(wrapper)!
  expect(parameters.map(({ field }) => field.label)).toEqual(['Value'])
  expect(encode({ [parameters[0].id]: 'yes' })).toBe('{"result":"yes"}')
  expect(inputForm({ type: 'object', additionalProperties: false })!.encode({})).toBe('{}')
  for (const schema of [
    {},
    { type: 'object', additionalProperties: wrapper },
    { oneOf: [wrapper, { type: 'object' }] },
  ])
    expect(inputForm(schema)).toBeUndefined()
})

test('JSON and YAML round trips change no value', () => {
  const json =
    '{"n":[1234567890123456789,0.1234567890123456789012,1.10,-0,1e400,7],"s":["no","007","1.5","2027-01-31","a\\nb"],' +
    '"__proto__":{"e":{},"l":[],"z":null}}'
  expect(stringify(parse(json))).toBe(json)
  expect(toJson(toYaml(json))).toBe(pretty(json))
  expect(() => toJson('a: [')).toThrow()
})

test('a form accepts recursive schemas and choices that look alike', () => {
  const { fields, answer } = answerForm(
    JSON.stringify({
      $ref: '#/$defs/Root',
      $defs: {
        Loop: { anyOf: [{ $ref: '#/$defs/Loop' }, { $ref: '#/$defs/Loop' }] },
        Root: { properties: { loop: { $ref: '#/$defs/Loop' }, one: { oneOf: [{ const: 1 }, { const: '1' }] } } },
      },
    }),
  )
  expect(fields.loop.kind).toBe('code')
  expect(fields.one.options).toEqual(['', '1', '"1"'])
  expect(answer({ loop: '', one: '"1"' })).toBe('{"one":"1"}')
})

test('a conversation shows a request once, and an approval after the step that asks for it', () => {
  const time = (seconds: number) => new Date(1000 * seconds).toISOString()
  const calls: Task[] = [
    { kind: '$receive', name: 'say', output: '{"payload":"Refund it"}' },
    { name: 'support.model', input: '{"prompt":[{"role":"user","text":"Refund it"}]}' },
    { kind: '$callback', name: 'callback', output: '{"result":"yes"}', ended: time(5) },
    { name: 'ask' },
    { name: 'pay' },
  ]
  const tasks = calls.map((call, i): Task => ({
    kind: '$step',
    status: 'COMPLETED',
    ref: call.name,
    scheduled: time(i + 1),
    ended: time(i + 1),
    ...call,
  }))
  const shown = entriesOf(tasks).map((entry) => (entry.type === 'message' ? entry.text : entry.task?.name))
  expect(shown).toEqual(['Refund it', 'support.model', 'ask', 'yes', 'pay'])
})

test("a conversation reads LangChain's records and a tool's error, and a usage report only adds tokens", () => {
  const task = (ref: string, input: object, output: object): Task => ({
    kind: '$step',
    ref,
    name: ref.split('__')[0],
    status: 'COMPLETED',
    input: JSON.stringify(input),
    output: JSON.stringify(output),
  })
  const call = { id: 'c1', name: 'find', args: { order: 7 } }
  const content = [
    { type: 'reasoning', reasoning: 'Hm.' },
    { type: 'text', text: 'One moment.' },
  ]
  const usage = { input: 20, output: 10, total: 30 }
  const report = task('support.model__2__usage', { operation: 'usage', call: 'c1' }, { usage })
  const entries = entriesOf([
    task('support.model', {}, { response: { type: 'ai', content, tool_calls: [call] } }),
    task('support.tool.find', { id: 'c1', name: 'find' }, { error: { type: 'NotFound', message: 'no such order' } }),
    report,
    task('support.model__3', {}, { response: { type: 'ai', content: 'Sorry.', tool_calls: [] } }),
    task('support.model__4', {}, { response: { type: 'ai', content: '', tool_calls: [call] } }),
  ])
  expect(entries).toMatchObject([
    {
      parts: [
        { type: 'reasoning', text: 'Hm.' },
        { type: 'text', text: 'One moment.' },
        { name: 'find', result: { label: 'Error', text: 'NotFound: no such order' } },
      ],
    },
    { parts: [{ type: 'text', text: 'Sorry.' }] },
    { parts: [{ name: 'find', arguments: '{"order":7}' }] },
  ])
  expect(usageOf(report)).toEqual(usage)
})

test('a conversation shows the structured output and tool arguments that each adapter stores as JSON', () => {
  const value = { card: '***', cents: 5 }
  const responses = {
    parts: [
      { part_kind: 'text', content: value },
      { part_kind: 'tool-call', args: value },
    ],
    output: [
      { type: 'message', content: [{ type: 'output_text', text: value }] },
      { type: 'function_call', arguments: value },
    ],
    content: [
      { type: 'text', text: value },
      { type: 'tool-call', input: value },
    ],
  }
  const text = JSON.stringify(value)
  for (const [field, items] of Object.entries(responses)) {
    const output = JSON.stringify({ response: { [field]: items } })
    const entries = entriesOf([{ kind: '$step', name: 'support.model', status: 'COMPLETED', output }])
    expect(entries, field).toMatchObject([{ parts: [{ text }, { arguments: text }] }])
  }
})

test('the axis omits the labels that repeat or do not fit, and keeps its ends', () => {
  const labels = (width: number, end: number, idle: [number, number][] = []) =>
    ticksOf(scaleOf([0, end], idle), 0, width).map(({ place, label }) => `${place}: ${label}`)
  expect(labels(400, 400)).toEqual(['0: 0 ms', '0.25: 100 ms', '0.5: 200 ms', '0.75: 300 ms', '1: 400 ms'])
  expect(labels(130, 400)).toEqual(['0: 0 ms', '1: 400 ms'])
  expect(labels(400, 3_599_000)).toEqual(['0: 0 ms', '0.25: 14 min 59 s', '0.5: 29 min 59 s', '1: 59 min 59 s'])
  expect(labels(400, 7_200_090, [[30, 7_200_030]])).toEqual(['0: 0 ms', '0.25: 25 ms', '1: 2 h'])
})
