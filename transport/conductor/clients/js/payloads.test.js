import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { simpleTask } from '@io-orkes/conductor-javascript';
import { executor, named, reached, register, serve } from './cluster.js';

const nested = (levels) => (levels === 0 ? 'the end' : levels % 2 ? [nested(levels - 1)] : { down: nested(levels - 1) });

const payloads = {
  'numbers to the ends of what the language has': {
    most: Number.MAX_SAFE_INTEGER, least: Number.MIN_SAFE_INTEGER, huge: Number.MAX_VALUE, tiny: Number.MIN_VALUE, third: 1 / 3, whole: 1e21, zero: 0,
  },
  'nulls, alone and among others': { none: null, some: [null, 1, null], within: { none: null }, empty: {}, list: [], text: '', no: false },
  'keys with dots, brackets, quotes and other scripts': {
    'a.b': 1, 'a.b.c': { 'd.e': 2 }, '': 3, ' ': 4, 'x[0]': 5, 'ключ': 'значение', '鍵': '値', '🗝️': '🚪', '"': '\\', "it's": "'", constructor: 6, length: 7,
  },
  'text that looks like something else': {
    template: '${workflow.input.secret} and $${x}', json: '{"a":[1,2]}', number: '12345678901234567890', html: '<a href="x">&amp;</a>', lines: 'a\r\nb\tc\u0000d\u2028e', half: 'half a pair \ud83d',
  },
  'a hundred levels': nested(100),
  'a text of half a million letters': { text: 'äbc€'.repeat(125_000) },
  'ten thousand fields': Object.fromEntries(Array.from({ length: 10_000 }, (_, i) => [`field_${i}`, { i, half: i / 2 }])),
  'three million letters': 'abc'.repeat(1_000_000),
};

describe('payloads come through as they were', { concurrency: true }, () => {
  for (const [what, payload] of Object.entries(payloads)) {
    test(what, async (t) => {
      const echo = named('echo');
      const seen = [];
      await serve(t, { taskDefName: echo, execute: async ({ inputData }) => { seen.push(inputData.payload); return { status: 'COMPLETED', outputData: { payload: inputData.payload } }; } });
      const name = await register('payload', [simpleTask('first', echo, { payload: '${workflow.input.payload}' }), simpleTask('second', echo, { payload: '${first.output.payload}' })],
        { outputParameters: { payload: '${second.output.payload}' } });
      const done = await reached(await executor.startWorkflow({ name, version: 1, input: { payload } }), 'COMPLETED');
      assert.deepEqual(seen, [payload, payload]);
      assert.deepEqual(done.input, { payload });
      assert.deepEqual(done.output, { payload });
    });
  }

  test('an output that is too large fails its task at once, and says why', async (t) => {
    const bloat = named('bloat');
    await serve(t, { taskDefName: bloat, execute: async () => ({ status: 'COMPLETED', outputData: { text: 'x'.repeat(10_500_000) } }) });
    const name = await register('bloat', [simpleTask('only', bloat, {})]);
    const failed = await reached(await executor.startWorkflow({ name, version: 1 }), 'FAILED');
    assert.match(failed.reasonForIncompletion, /at most 10485760 are allowed/);
  });

  test('a 64-bit number is sent as the text that the SDK makes of it', async () => {
    const name = await register('big', [{ name: 'hold', taskReferenceName: 'hold', type: 'WAIT' }]);
    const id = await executor.startWorkflow({ name, version: 1, input: { n: 2n ** 63n - 1n } });
    assert.deepEqual((await executor.getWorkflow(id, false)).input, { n: '9223372036854775807' });
  });
});
