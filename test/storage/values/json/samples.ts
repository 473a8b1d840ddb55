/** Doubles whose shortest digits are hard to find, and their texts. */
import { fc } from '../../../support/fast-check.ts'

const digits = fc.integer({ min: 1, max: 19 }).chain(length => fc.bigInt(-(10n ** BigInt(length)), 10n ** BigInt(length)))
const decimals = fc.tuple(digits, fc.integer({ min: -25, max: 6 })).map(([all, exponent]) => Number(`${all}e${exponent}`))
/** Around the sizes below which encoders write an exponent. */
const small = fc.tuple(fc.nat(99_999), fc.integer({ min: -14, max: -6 })).map(([all, exponent]) => Number(`${all}e${exponent}`))
const powers = fc.oneof(
  fc.integer({ min: -40, max: 75 }).map(exponent => 2 ** exponent),
  fc.integer({ min: -10, max: 23 }).map(exponent => Number(`1e${exponent}`)),
)

function neighbour([value, steps]) {
  const [bits] = new BigInt64Array(Float64Array.of(value).buffer)
  return new Float64Array(BigInt64Array.of(bits + BigInt(steps)).buffer)[0]
}

export const doubles = fc.oneof(
  decimals,
  small,
  fc.tuple(fc.oneof(decimals, small, powers), fc.integer({ min: -2, max: 2 })).map(neighbour),
  fc.double(),
)

const writers = [
  value => String(value),
  value => (Number.isInteger(value) ? `${value}.0` : String(value)),
  (value, places) => value.toFixed(places),
  (value, places) => value.toPrecision(places + 1),
  value => value.toPrecision(17),
  value => value.toExponential().replace('e+', 'e').toUpperCase(),
]

export const doubleTexts = fc.tuple(doubles, fc.constantFrom(...writers), fc.nat(19)).map(([value, write, places]) => write(value, places))
