// Converts definitions between JSON and YAML. Numbers keep all their digits.
import { parse as parseYaml, type ScalarTag, stringify as stringifyYaml, type Tags } from 'yaml'
import { ExactNumber, parse, pretty, stringify } from '../json'

const exactNumber: ScalarTag = {
  tag: 'tag:yaml.org,2002:float',
  default: true,
  test: /^-?(?:0|[1-9]\d*)(?:\.\d+)?(?:[eE][-+]?\d+)?$/,
  identify: (value) => value instanceof ExactNumber,
  resolve: (text) => new ExactNumber(text),
  stringify: ({ value }) => String(value),
}

const customTags = (tags: Tags): Tags => [exactNumber, ...tags]

/** Quotes strings such as "no" and "2027-01-31", which some YAML parsers would read as other types. */
export const toYaml = (json: string): string =>
  stringifyYaml(parse(json), { customTags, compat: 'yaml-1.1', lineWidth: 0 })

/** Throws an error if the text is not valid YAML. */
export const toJson = (yaml: string): string =>
  pretty(stringify(parseYaml(yaml, { customTags, merge: true, logLevel: 'error' })))
