const ring = 'M8 1.75a6.25 6.25 0 1 0 .01 0Z'

/** Strokes on a square of 16. */
export const icons = {
  done: `${ring}M5.2 8.2l2 2 3.6-4`,
  failed: `${ring}M5.8 5.8l4.4 4.4m0-4.4l-4.4 4.4`,
  running: `${ring}M6.6 5.4v5.2L10.8 8Z`,
  paused: `${ring}M6.5 5.7v4.6m3-4.6v4.6`,
  stopped: `${ring}M6 6h4v4H6Z`,
  queued: `${ring}M5.2 8h.01M8 8h.01m2.8 0h.01`,
  clock: `${ring}M8 4.8V8l2.2 1.5`,
  skipped: 'M3.5 4l4 4-4 4m5-8l4 4-4 4',
  warning: 'M8 2l6.5 11.5h-13ZM8 6.5v3m0 2v.01',
  home: 'M2.5 7L8 2.3 13.5 7v6.5H10v-4H6v4H2.5Z',
  bars: 'M2 3.5h6M5 8h7m-3 4.5h5',
  graph: 'M6 2h4v3H6ZM2 11h4v3H2Zm8 0h4v3h-4ZM8 5v3m-4 3V8h8v3',
  box: 'M8 1.8l5.5 3v6.4l-5.5 3-5.5-3V4.8ZM2.5 4.8l5.5 3 5.5-3M8 7.8v6.4',
  layers: 'M8 2l6 3-6 3-6-3ZM2 8l6 3 6-3M2 11l6 3 6-3',
  sliders: 'M2 4.5h6.5m4 0H14m-3.5-2a2 2 0 1 0 .01 0ZM2 11.5h1.5m4 0H14m-8.5-2a2 2 0 1 0 .01 0Z',
  bolt: 'M9 1.8L3 9h4.5L7 14.2 13 7H8.5Z',
  person: 'M8 2.3a2.7 2.7 0 1 0 .01 0ZM2.8 14c0-5 10.4-5 10.4 0',
  plug: 'M6 1.5v3m4-3v3M4 4.5h8V7a4 4 0 0 1-8 0Zm4 6.5v3.5',
  lock: 'M3.5 7h9v6.5h-9Zm2 0V5a2.5 2.5 0 0 1 5 0v2',
  unlocked: 'M3.5 7h9v6.5h-9Zm2 0V4.5a2.5 2.5 0 0 1 4.9-.7',
  shield: 'M8 1.8l5.5 2V8c0 3-2.3 5.2-5.5 6.2C4.8 13.2 2.5 11 2.5 8V3.8ZM5.8 8l1.6 1.6 2.9-3.2',
  records: 'M3 2h10v12H3Zm2.7 3.2h4.6M5.7 8h4.6m-4.6 2.8h2.6',
  exit: 'M6.5 2.5h-4v11h4M6.5 8H14m-3-3l3 3-3 3',
  servers: 'M2 2.5h12V7H2ZM2 9h12v4.5H2ZM4.5 4.8h.01m0 6.5h.01',
  book: 'M8 4C6 2.5 4 2.5 2 3v10c2-.5 4-.5 6 1 2-1.5 4-1.5 6-1V3c-2-.5-4-.5-6 1v10',
  theme: `${ring}v12.5M8 5l3-2M8 9l5-3.5M8 13l6-4`,
  keys: 'M1.5 4h13v8h-13Zm3 2.7h.01m3.5 0h.01m3.5 0h.01M5 9.5h6',
  copy: 'M5.5 5.5h8v8h-8Zm-3 5v-8h8',
  download: 'M8 2v8M5 7l3 3 3-3M2.5 11v2.5h11V11',
  upload: 'M8 10V2M5 5l3-3 3 3M2.5 11v2.5h11V11',
  menu: 'M2 4h12M2 8h12M2 12h12',
  fit: 'M2 6V2h4m4 0h4v4m0 4v4h-4m-4 0H2v-4',
  worker: 'M4 4h8v8H4Zm2.5 2.5h3v3h-3ZM6 1.5V4m4-2.5V4m-4 8v2.5m4-2.5v2.5M1.5 6H4m-2.5 4H4m8-4h2.5M12 10h2.5',
  decision: 'M8 1.5L14.5 8 8 14.5 1.5 8Z',
  fork: 'M8 2v12M3 14v-4a3 3 0 0 1 3-3h4a3 3 0 0 1 3 3v4',
  join: 'M8 2v12M3 2v4a3 3 0 0 0 3 3h4a3 3 0 0 0 3-3V2',
  loop: 'M13.5 8a5.5 5.5 0 1 1-1.8-4.1L13.5 5.5m0-3.5v3.5H10',
  undo: 'M2.5 6H10a3.5 3.5 0 0 1 0 7H5M5.5 3l-3 3 3 3',
  globe: `${ring}M1.75 8h12.5M8 1.75c-3.5 3.5-3.5 9 0 12.5 3.5-3.5 3.5-9 0-12.5`,
  code: 'M5.5 4l-4 4 4 4m5-8l4 4-4 4',
  message: 'M2 3.5h12v9H2Zm0 .5l6 5 6-5',
  close: 'M4 4l8 8m0-8l-8 8',
  right: 'M6 4l4 4-4 4',
  down: 'M4 6l4 4 4-4',
}

export type IconName = keyof typeof icons

export function Icon({ name }: { name: IconName }) {
  return (
    <svg class="icon" viewBox="0 0 16 16" aria-hidden="true">
      <path d={icons[name]} />
    </svg>
  )
}
