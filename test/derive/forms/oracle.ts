/** What the proved forms mean, in plain JavaScript over the producer's own objects. It uses neither DuckDB nor code of Bayou. */
import { hash } from 'node:crypto'
import { knownOf, ordersOf } from './orders.ts'
import type { Order } from './orders.ts'

type Meanings<T = unknown> = Record<string, (order: Order) => T>

const isNull = (value: unknown): boolean => value === null || value === undefined
/** A function of some fields that is NULL if one of them is. */
const of = (names: string, compute: (...values) => unknown) => (order: Order) => {
  const values = names.split(' ').map(name => order[name])
  return values.some(isNull) ? null : compute(...values)
}
const ofTime = (compute: (time: Date) => unknown) => of('created', text => compute(new Date(text)))
const iso = (time: Date | number): string => new Date(time).toISOString().replace('.000', '')
const textOf = (value?: number | null) => (isNull(value) ? null : String(value))
const rounded = (number: number): number => Math.sign(number) * Math.round(Math.abs(number))
const sample = ordersOf('JSON', 1)[0]!.order
const star = (value: Order | null, known: Order, ...excluded: string[]): Order =>
  Object.fromEntries(Object.keys(known).flatMap(name => (excluded.includes(name) ? [] : [[name, knownOf(value?.[name], known[name])]])))

/** The result of an expression that fails its record. */
export const fails = Symbol('fails')

export const conditions: Meanings = {
  "status = 'REFUNDED'": of('status', status => status === 'REFUNDED'),
  "status <> 'NEW'": of('status', status => status !== 'NEW'),
  "status IN ('PAID', 'LOST')": of('status', status => status === 'PAID' || status === 'LOST'),
  'qty NOT IN (0, 1)': of('qty', qty => qty !== 0 && qty !== 1),
  '(qty < 1 OR qty >= 2)': of('qty', qty => qty < 1 || qty >= 2),
  '(price > 0 AND price <= 12.25)': of('price', price => price > 0 && price <= 12.25),
  'qty BETWEEN 0 AND 2': of('qty', qty => qty >= 0 && qty <= 2),
  "created > '2022-01-01 00:00:00Z'::TIMESTAMPTZ": ofTime(time => time.getUTCFullYear() >= 2022),
  "email LIKE '%@%'": of('email', email => email.includes('@')),
  "email NOT LIKE 'a%'": of('email', email => !email.startsWith('a')),
  "email ILIKE '%example%'": of('email', email => /example/i.test(email)),
  "NOT starts_with(email, 'ann')": of('email', email => !email.startsWith('ann')),
  "contains(email, 'm')": of('email', email => email.includes('m')),
  "list_contains(tags, 'p')": of('tags', tags => tags.includes('p')),
  "email NOT ILIKE 'A%'": of('email', email => !/^a/i.test(email)),
  "ends_with(email, 'org')": of('email', email => email.endsWith('org')),
  "regexp_matches(email, '^[a-z]+@')": of('email', email => /^[a-z]+@/.test(email)),
  "email SIMILAR TO '[0-9]+'": of('email', email => /^\d+$/.test(email)),
  'props IS NOT NULL': ({ props }) => !isNull(props),
  "props.page IS NOT DISTINCT FROM '/'": ({ props }) => props?.page === '/',
  "(props ->> 'opt_out') IS DISTINCT FROM 'true'": ({ props }) => props?.opt_out !== true,
}

export const expressions: Meanings = {
  ...conditions,
  ...Object.fromEntries(Object.keys(sample).map(name => [name, (order: Order) => order[name]])),
  'props.seen': ({ props }) => props?.seen,
  'price IS NULL': ({ price }) => isNull(price),
  "coalesce(status, 'none')": ({ status }) => status ?? 'none',
  'nullif(qty, 0)': of('qty', qty => (qty === 0 ? null : qty)),
  "CASE WHEN qty > 1 THEN 'many' ELSE status END": ({ qty, status }) => (qty > 1 ? 'many' : status),
  "CASE WHEN qty = 30 THEN error('too many') ELSE true END": ({ qty }) => (qty === 30 ? fails : true),
  'price * qty + 1': of('price qty', (price, qty) => price * qty + 1),
  'abs(qty - 3) / 2': of('qty', qty => Math.abs(qty - 3) / 2),
  'qty % 2': of('qty', qty => qty % 2),
  '[round(price), floor(price), ceil(price)]': order => [rounded, Math.floor, Math.ceil].map(each => of('price', each)(order)),
  'lower(status) || upper(email)': of('status email', (status, email) => status.toLowerCase() + email.toUpperCase()),
  "concat(status, '-', email)": ({ status, email }) => [status, email].join('-'),
  'length(trim(email))': of('email', email => Array.from(email.trim()).length),
  "replace(email, 'n', 'm')": of('email', email => email.replaceAll('n', 'm')),
  'substr(email, 2, 3)': of('email', email => Array.from(email).slice(1, 4).join('')),
  "split_part(email, '@', 2)": of('email', email => email.split('@')[1] ?? ''),
  'hex(from_base64(md5(email))) || sha256(email)': of(
    'email',
    email => Buffer.from(hash('md5', email), 'base64').toString('hex').toUpperCase() + hash('sha256', email),
  ),
  'epoch_ms(created)': ofTime(Number),
  "date_trunc('hour', created)": ofTime(time => `${time.toISOString().slice(0, 13)}:00:00Z`),
  'year(created) * 100 + month(created)': ofTime(time => time.getUTCFullYear() * 100 + time.getUTCMonth() + 1),
  'day(created)': ofTime(time => time.getUTCDate()),
  "hour(timezone('Asia/Tokyo', created))": ofTime(time => (time.getUTCHours() + 9) % 24),
  'created::DATE': ofTime(time => time.toISOString().slice(0, 10)),
  'created::TIMESTAMP': ofTime(time => time.toISOString().slice(0, 19)),
  'qty::TEXT': ({ qty }) => textOf(qty),
  'qty::BIGINT': of('qty', rounded),
  'qty::DOUBLE': ({ qty }) => qty,
  'price::DECIMAL(12,2)': ({ price }) => price,
  'TRY_CAST(email AS INT)': ({ email }) => (email === '42' ? 42 : null),
  "(props::JSON ->> 'opt_out')::BOOLEAN": ({ props }) => props?.opt_out,
  "props ->> 'seen'": ({ props }) => props?.seen,
  "props -> 'geo' ->> 'city'": ({ props }) => props?.geo?.city,
  "json_extract(props, '$.geo')": ({ props }) => props?.geo,
  "json_extract_string(items, '$[0].discount')": ({ items }) => textOf(items?.[0]?.discount),
  'json_keys(props)': of('props', Object.keys),
  'len(items)': of('items', items => items.length),
  "{'state': status, 'page': props.page}": ({ status, props }) => ({ state: status, page: props?.page }),
  "if(qty > 1, 'many', 'few')": ({ qty }) => (qty > 1 ? 'many' : 'few'),
  '[greatest(qty, 1), least(qty, 1)]': ({ qty }) => [Math.max(qty ?? 1, 1), Math.min(qty ?? 1, 1)],
  'try(email::SMALLINT)': ({ email }) => (email === '42' ? 42 : null),
  'id::HUGEINT // 2': of('id', id => Math.trunc(id / 2)),
  'sign(price) * trunc(price)': of('price', price => Math.abs(Math.trunc(price))),
  'sqrt(pow(price, 2))': of('price', Math.abs),
  'round(ln(id) + log10(id), 3)': of('id', id => Number((Math.log(id) + Math.log10(id)).toFixed(3))),
  "concat_ws('-', status, email)": ({ status, email }) => [status, email].filter(one => !isNull(one)).join('-'),
  "printf('%s:%.2f', status, price)": of('status price', (status, price) => `${status}:${price.toFixed(2)}`),
  "format('{}/{}', status, id)": of('status id', (status, id) => `${status}/${id}`),
  "ltrim(email) || '|' || rtrim(email)": of('email', email => `${email.trimStart()}|${email.trimEnd()}`),
  "lpad(id, 3, '0') || rpad(status, 5, '.')": of(
    'id status',
    (id, status) => `${id}`.padStart(3, '0').slice(0, 3) + status.padEnd(5, '.').slice(0, 5),
  ),
  'reverse(status)': of('status', status => Array.from(status).toReversed().join('')),
  'left(email, 2) || right(email, 2)': of('email', email => [...Array.from(email).slice(0, 2), ...Array.from(email).slice(-2)].join('')),
  "string_split(email, '@')": of('email', email => email.split('@')),
  "strpos(email, '@')": of('email', email => email.indexOf('@') + 1),
  "url_decode(status || '%C3%B6')": of('status', status => `${status}ö`),
  'sha1(email)': of('email', email => hash('sha1', email)),
  "regexp_extract(email, '@(\\w+)', 1)": of('email', email => /@(\w+)/.exec(email)?.[1] ?? ''),
  "regexp_extract_all(email, '[a-z]+')": of('email', email => email.match(/[a-z]+/g) ?? []),
  "regexp_replace(email, '[aeiou]', '*', 'g')": of('email', email => email.replaceAll(/[aeiou]/g, '*')),
  'substr(created, 1, 13)': of('created', created => created.slice(0, 13)),
  'epoch(created)': ofTime(time => Number(time) / 1000),
  'to_timestamp(id % 100)': of('id', id => iso((id % 100) * 1000)),
  'make_timestamp(id % 100 * 1000000)': of('id', id => iso((id % 100) * 1000).slice(0, -1)),
  'make_date(2024, 1, 1 + id % 20)': of('id', id => iso(Date.UTC(2024, 0, 1 + (id % 20))).slice(0, 10)),
  "strptime(strftime(created, '%d.%m.%Y %H:%M'), '%d.%m.%Y %H:%M')": ofTime(time => `${iso(time).slice(0, 16)}:00`),
  "try_strptime(email, '%y')": ({ email }) => (email === '42' ? '2042-01-01T00:00:00' : null),
  "created + INTERVAL 90 MINUTE - INTERVAL '1 day'": ofTime(time => iso(Number(time) + (90 - 1440) * 60_000)),
  "date_diff('second', '2020-01-01 00:00:00Z', created)": ofTime(time => (Number(time) - Date.UTC(2020, 0)) / 1000),
  '[extract(second FROM created), minute(created)]': order => [
    ofTime(time => time.getUTCSeconds())(order),
    ofTime(time => time.getUTCMinutes())(order),
  ],
  'quarter(created) * 10 + dayofweek(created)': ofTime(time => (Math.floor(time.getUTCMonth() / 3) + 1) * 10 + time.getUTCDay()),
  'created::TIMESTAMP::TIME': ofTime(time => iso(time).slice(11, 19)),
  'json_type(props)': of('props', () => 'OBJECT'),
  'json_array_length(items)': of('items', items => items.length),
  "[upper(one) FOR one IN tags IF one <> '']": of('tags', tags => tags.filter(Boolean).map(tag => tag.toUpperCase())),
  "map_from_entries([row('state', status)])": ({ status }) => ({ state: status }),
  "props['page']": ({ props }) => props?.page,
  "(props ->> '$') LIKE '%opt_out%'": of('props', props => 'opt_out' in props),
  'tags[1]': ({ tags }) => tags?.[0],
  'tags[2:3]': of('tags', tags => tags.slice(1, 3)),
  'items[-1].sku': ({ items }) => items?.at(-1)?.sku,
  "array_to_string(list_sort(list_filter(tags, lambda one: one <> '')), '+')": of('tags', tags =>
    tags.filter(Boolean).toSorted().join('+'),
  ),
  'list_transform(items, lambda one: one.sku)': of('items', items => items.map(item => item?.sku)),
  ...Object.fromEntries(
    Object.entries({ sum: (a, b) => a + b, min: Math.min, max: Math.max }).map(([name, join]) => [
      `list_${name}(list_transform(items, lambda one: one.n))`,
      of('items', items => items.reduce((all, item) => (isNull(item?.n) ? all : all === null ? item.n : join(all, item.n)), null)),
    ]),
  ),
  "json_object('state', to_json(status), 'twice', flatten([tags, tags]), 'qty', list_reduce([qty FOR step IN range(3)], lambda a, b: least(a, b)))":
    ({ status, tags, qty }) => ({ state: status, twice: [...(tags ?? []), ...(tags ?? [])], qty }),
}

const each = (list: Order[] | undefined, rowOf: (element: Order | null, at: number) => Order): Order[] => (list ?? []).map(rowOf)
const labels = "(VALUES ('PAID', 'done'), ('LOST', 'gone')) v(code, label) ON code = status"
const labelOf = ({ status }: Order) => ({ PAID: 'done', LOST: 'gone' })[status]

/** The rows of a record for the rest of a SELECT, which reads the table `$t`. */
export const tails: Meanings<Order[]> = {
  'note FROM $t': ({ note }) => [{ note }],
  '* EXCLUDE (email) REPLACE (1 AS qty) RENAME (id AS number) FROM $t': order => [
    { ...star(order, sample, 'email', 'id'), qty: 1, number: order['id'] },
  ],
  'props.* FROM $t': ({ props }) => [star(props, sample['props'])],
  'unnest(items) AS item FROM $t': ({ items }) => each(items, item => ({ item })),
  'item.* EXCLUDE (sku) FROM $t, unnest(items) u(item)': ({ items }) => each(items, item => star(item, sample['items'][0], 'sku')),
  "item.due, u.item.n * 2 AS twice, item ->> 'discount' AS off, place FROM $t, unnest(items) WITH ORDINALITY u(item, place)": ({ items }) =>
    each(items, (item, at) => ({ due: item?.due, twice: of('n', n => n * 2)(item ?? {}), off: textOf(item?.discount), place: at + 1 })),
  'item.due, upper(item.sku) AS sku FROM (SELECT *, unnest(items) AS item FROM $t)': ({ items }) =>
    each(items, item => ({ due: item?.due, sku: item?.sku?.toUpperCase() })),
  '* EXCLUDE (tags) FROM $t LEFT JOIN unnest(tags) u(tag) ON true': order =>
    each(order['tags']?.length > 0 ? order['tags'] : [null], tag => ({ ...star(order, sample, 'tags'), tag })),
  'item.due, tag FROM $t, unnest(items) u(item), unnest(tags) v(tag)': ({ items, tags }) =>
    (items ?? []).flatMap(item => each(tags, tag => ({ due: item?.due, tag }))),
  'unnest([1, 2]) AS part FROM $t': () => [{ part: 1 }, { part: 2 }],
  'e.key AS member FROM $t, json_each(props) e(key, value, type, atom, number)': ({ props }) =>
    each(Object.keys(props ?? {}), member => ({ member })),
  [`label FROM $t JOIN ${labels}`]: order => (labelOf(order) === undefined ? [] : [{ label: labelOf(order) }]),
  [`label FROM $t LEFT JOIN ${labels}`]: order => [{ label: labelOf(order) }],
}

/** Each turns a SELECT from `$t` into a query with the same rows for each record. */
export const wrappers: ((select: string) => string)[] = [
  select => select.replace('$t', 'orders'),
  select => `SELECT * FROM (${select.replace('$t', '(SELECT * FROM orders) o')})`,
  select => `WITH o AS (SELECT * FROM orders) ${select.replace('$t', 'o')}`,
  select => `${select.replace('$t', 'orders')} UNION ALL ${select.replace('$t', 'refunds')}`,
  select => `${select.replace('$t', 'orders')} UNION ALL BY NAME ${select.replace('$t', 'refunds')}`,
]

/** Queries that set parts of the record, with the key and the value of each row. All source records have the key `k`. */
export const records: Meanings<[key: unknown, value: unknown][]> = {
  'SELECT status AS key, props AS value FROM orders': ({ status, props }) => [[status, props]],
  'SELECT item.sku AS key, item AS value FROM orders, unnest(items) u(item)': ({ items }) => (items ?? []).map(item => [item?.sku, item]),
  "SELECT key, {'of': decode(key), 'qty': qty} AS value FROM orders": ({ qty }) => [['k', { of: 'k', qty }]],
}
