/**
 * Replaces the global `Date` before any other module can keep a reference to it. Make
 * `import '@pawlhq/sdk/clock'` the first import of a program that declares a forward-only function.
 *
 * Otherwise the first such declaration replaces `Date`. An earlier reference then reads the system clock, and is not
 * equal to `Date`. That breaks libraries that use `Date` as a type, such as TypeORM and rfdc.
 *
 * @module
 */
import { installClock } from './replay/global-clock.js'

installClock()
