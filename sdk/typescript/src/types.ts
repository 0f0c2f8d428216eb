import type { Schema } from './payload.js'

/** Any value that JSON preserves. An integer beyond 2^53 is a bigint. */
export type Json = string | number | bigint | boolean | null | readonly Json[] | { readonly [key: string]: Json }

/** A JSON object. */
export type JsonObject = Record<string, Json>

type Simple = string | number | boolean | null | undefined | void
type Plain = Simple | readonly Plain[] | { readonly [key: string]: Plain }
type Opaque = symbol | ((...args: never) => unknown)

/** T without the parts that JSON changes. A small bigint returns as a number, so bigint alone is such a part. */
type Preserved<T, Union = T> = unknown extends T
  ? T
  : T extends Plain
    ? T
    : T extends bigint
      ? number extends Union
        ? T
        : never
      : Json extends Union
        ? T
        : T extends Opaque
          ? never
          : { [K in keyof T]: Preserved<T[K]> }

/** Causes a compile error for a type that JSON changes, such as Date or Map. */
export type MustBeJson<T> = [T] extends [Preserved<T>]
  ? unknown
  : { 'JSON changes this type; use plain data, or add a schema that restores it': T }

/** The type of a result after JSON, which has null instead of undefined. */
export type Result<T> = T extends undefined ? null : T

export type InputOf<S extends Schema> = NonNullable<S['~standard']['types']>['input']
export type OutputOf<S extends Schema> = NonNullable<S['~standard']['types']>['output']
