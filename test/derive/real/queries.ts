/** Ordinary queries of the sets in `real-json.ts`, each with plain code that returns the rows of one parsed message. */
import { createHash } from 'node:crypto'

const when = (condition, row: () => object) => (condition ? [row()] : [])
const without = (object, ...names: string[]) => Object.fromEntries(Object.entries(object).filter(([name]) => !names.includes(name)))
const sha256 = (text: string) => createHash('sha256').update(text).digest('hex')
const textOf = value => (value == null ? null : typeof value === 'string' ? value : JSON.stringify(value))
const numberOf = value => (value == null || Number.isNaN(Number(value)) ? null : Number(value))
/** As derived topics write a time. */
const iso = time => (time == null ? null : new Date(time).toISOString().replace(/\.?0*Z$/, 'Z'))
const day = time => iso(time)?.slice(0, 10)
const attribute = (item, key: string) => item.attributes.find(one => one.key === key)?.value
const logRecords = m => m.resourceLogs.flatMap(r => r.scopeLogs.flatMap(s => s.logRecords))
const spans = m => m.resourceSpans.flatMap(r => r.scopeSpans.flatMap(s => s.spans))

const fromLogs = 'FROM otlpLogs, unnest(resourceLogs) a(r), unnest(r.scopeLogs) b(s), unnest(s.logRecords) c(l)'
const fromSpans = 'FROM otlpTraces, unnest(resourceSpans) a(r), unnest(r.scopeSpans) b(s), unnest(s.spans) c(span)'

export const queries: Record<string, Record<string, (message) => object[]>> = {
  webhooks: {
    'SELECT action, sender.login AS actor, repository.full_name AS repo FROM webhooks': m => [
      { action: m.action, actor: m.sender?.login, repo: m.repository?.full_name },
    ],
    [`SELECT number, pull_request.title, pull_request.additions + pull_request.deletions AS churn, lower(pull_request.user.login) AS author
      FROM webhooks WHERE pull_request.state = 'open' AND NOT pull_request.draft`]: ({ number, pull_request: p }) =>
      when(p?.state === 'open' && p.draft === false, () => ({
        number,
        title: p.title,
        churn: numberOf(p.additions + p.deletions),
        author: p.user.login.toLowerCase(),
      })),
    'SELECT issue.number, upper(label.name) AS label FROM webhooks, unnest(issue.labels) AS u(label)': m =>
      (m.issue?.labels ?? []).map(label => ({ number: m.issue.number, label: label.name.toUpperCase() })),
    [`SELECT replace(ref, 'refs/heads/', '') AS branch, substr(c.id, 1, 7) AS sha, sha256(c.author.email) AS author, len(c.added) AS added
      FROM webhooks, unnest(commits) AS u(c)`]: m =>
      (m.commits ?? []).map(c => ({
        branch: m.ref.replace('refs/heads/', ''),
        sha: c.id.slice(0, 7),
        author: sha256(c.author.email),
        added: c.added.length,
      })),
    'SELECT issue.id, substr(issue.created_at, 1, 7) AS month FROM webhooks WHERE issue IS NOT NULL': ({ issue }) =>
      when(issue, () => ({ id: issue.id, month: issue.created_at.slice(0, 7) })),
    [`SELECT workflow_job.name, date_diff('second', workflow_job.started_at, workflow_job.completed_at) AS seconds
      FROM webhooks WHERE workflow_job.status = 'completed'`]: ({ workflow_job: job }) =>
      when(job?.status === 'completed', () => ({
        name: job.name,
        seconds: (Date.parse(job.completed_at) - Date.parse(job.started_at)) / 1000,
      })),
    'SELECT * EXCLUDE (sender) FROM (SELECT *, 1 AS version FROM webhooks) WHERE release IS NOT NULL': m =>
      when(m.release, () => ({ ...without(m, 'sender'), version: 1 })),
    'SELECT repository.id, TRY_CAST(repository.created_at AS TIMESTAMPTZ) AS created FROM webhooks WHERE repository.id IS NOT NULL': ({
      repository: r,
    }) => when(r, () => ({ id: r.id, created: typeof r.created_at === 'string' ? iso(r.created_at) : null })),
    [`SELECT coalesce(issue.title, pull_request.title, discussion.title) AS title, repository.mirror_url::VARCHAR AS mirror
      FROM webhooks WHERE sender.type <> 'Bot' AND comment.body IS NOT NULL`]: m =>
      when(m.sender && m.sender.type !== 'Bot' && m.comment?.body != null, () => ({
        title: m.issue?.title ?? m.pull_request?.title ?? m.discussion?.title,
        mirror: m.repository?.mirror_url,
      })),
  },
  movies: {
    'SELECT Title AS title, Worldwide_Gross - Production_Budget AS profit FROM movies WHERE IMDB_Rating >= 8': m =>
      when(m['IMDB Rating'] >= 8, () => ({
        title: m.Title,
        profit: m['Worldwide Gross'] === null || m['Production Budget'] === null ? null : m['Worldwide Gross'] - m['Production Budget'],
      })),
    "SELECT upper(Title::VARCHAR) AS title, strptime(Release_Date, '%b %d %Y')::DATE AS released FROM movies WHERE Major_Genre = 'Action'":
      m =>
        when(m['Major Genre'] === 'Action', () => ({ title: textOf(m.Title)?.toUpperCase(), released: day(`${m['Release Date']} UTC`) })),
    "SELECT lower(Title) AS title FROM movies WHERE Title LIKE '2%' OR Title ILIKE '%star%'": m =>
      when(/^2|star/i.test(textOf(m.Title) ?? ''), () => ({ title: textOf(m.Title)!.toLowerCase() })),
    [`SELECT "IMDB Votes" AS votes, coalesce("MPAA Rating", 'Not Rated') AS rating FROM movies WHERE "Running Time min" > 150`]: m =>
      when(m['Running Time min'] > 150, () => ({ votes: m['IMDB Votes'], rating: m['MPAA Rating'] ?? 'Not Rated' })),
  },
  earthquakes: {
    'SELECT id, geometry.coordinates[1] AS lon, geometry.coordinates[2] AS lat, geometry.coordinates[-1] * 1000 AS depth FROM earthquakes':
      ({ id, geometry: { coordinates: c } }) => [{ id, lon: c[0], lat: c[1], depth: c[2] * 1000 }],
    [`SELECT id, epoch_ms(properties.time) AT TIME ZONE 'UTC' AS happened, regexp_extract(properties.place, ', ([^,]+)$', 1) AS region
      FROM earthquakes WHERE properties.mag >= 4.5`]: ({ id, properties: p }) =>
      when(p.mag >= 4.5, () => ({ id, happened: iso(p.time), region: /, ([^,]+)$/.exec(p.place)?.[1] ?? '' })),
    "SELECT id, unnest(string_split(trim(properties.sources, ','), ',')) AS network FROM earthquakes WHERE properties.felt > 0": ({
      id,
      properties: p,
    }) => (p.felt > 0 ? p.sources.slice(1, -1).split(',') : []).map(network => ({ id, network })),
    'SELECT id, properties.* EXCLUDE (url, detail) FROM earthquakes WHERE properties.alert IS NOT NULL': ({ id, properties: p }) =>
      when(p.alert, () => ({ id, ...without(p, 'url', 'detail') })),
  },
  flights: {
    [`SELECT strptime(date, '%Y/%m/%d %H:%M') AT TIME ZONE 'America/Chicago' AS departed, greatest(delay, 0) AS delay
      FROM flights WHERE origin = 'ORD'`]: m =>
      when(m.origin === 'ORD', () => ({ departed: iso(`${m.date} -0600`), delay: Math.max(m.delay, 0) })),
    "SELECT concat_ws('-', origin, destination) AS route, lpad(distance::VARCHAR, 5, '0') AS miles, left(date, 7) AS month FROM flights":
      m => [{ route: `${m.origin}-${m.destination}`, miles: String(m.distance).padStart(5, '0'), month: m.date.slice(0, 7) }],
  },
  countries: {
    'SELECT cca2, name.common AS name, capital[1] AS capital, len(borders) AS neighbours FROM countries WHERE independent': m =>
      when(m.independent, () => ({ cca2: m.cca2, name: m.name.common, capital: m.capital[0], neighbours: m.borders.length })),
    "SELECT cca3, c.key AS currency, c.value ->> 'name' AS label FROM countries, json_each(currencies) AS c": m =>
      Object.entries<{ name: string }>(m.currencies).map(([currency, { name }]) => ({ cca3: m.cca3, currency, label: name })),
    "SELECT upper(translations.swe.common) AS swedish, array_to_string(tld, ' ') AS domains FROM countries WHERE languages.fra IS NOT NULL":
      m => when(m.languages.fra, () => ({ swedish: m.translations.swe.common.toUpperCase(), domains: m.tld.join(' ') })),
    'SELECT * EXCLUDE (translations) FROM countries': m => [without(m, 'translations')],
    "SELECT cca2, idd.root || suffix AS prefix FROM countries, unnest(idd.suffixes) AS u(suffix) WHERE list_contains(borders, 'DEU')": m =>
      m.borders.includes('DEU') ? m.idd.suffixes.map(suffix => ({ cca2: m.cca2, prefix: m.idd.root + suffix })) : [],
  },
  webFeatures: {
    "SELECT id, TRY_CAST(status.baseline_low_date AS DATE) AS since FROM webFeatures WHERE status.baseline IN ('low', 'high')": m =>
      when(m.status?.baseline, () => ({ id: m.id, since: /^\d/.test(m.status.baseline_low_date) ? m.status.baseline_low_date : null })),
    'SELECT id, status.baseline, TRY_CAST(status.support.safari AS DOUBLE) AS safari FROM webFeatures': m => [
      { id: m.id, baseline: m.status?.baseline, safari: numberOf(m.status?.support.safari) },
    ],
    [`SELECT id, regexp_replace(spec[1], '#.*', '') AS spec, len(json_keys(status.by_compat_key)) AS parts
      FROM webFeatures WHERE list_contains("group", 'css')`]: m =>
      when(m.group?.includes('css'), () => ({
        id: m.id,
        spec: m.spec[0].replace(/#.*/, ''),
        parts: m.status.by_compat_key && Object.keys(m.status.by_compat_key).length,
      })),
  },
  richText: {
    "SELECT number, block.depth, block.children[1].value AS heading FROM richText, unnest(body.children) u(block) WHERE block.type = 'heading'":
      m =>
        m.body.children
          .filter(block => block.type === 'heading')
          .map(block => ({ number: m.number, depth: block.depth, heading: block.children[0]?.value })),
    [`SELECT number, inline.url, coalesce(inline.title, '') AS title FROM richText, unnest(body.children) a(block), unnest(block.children) b(inline)
      WHERE inline.type = 'link'`]: m =>
      m.body.children
        .flatMap(block => block.children ?? [])
        .filter(inline => inline.type === 'link')
        .map(inline => ({ number: m.number, url: inline.url, title: inline.title ?? '' })),
    'SELECT number, list_transform(body.children, lambda block: block.type) AS blocks FROM richText': m => [
      { number: m.number, blocks: m.body.children.map(block => block.type) },
    ],
  },
  pinoLogs: {
    [`SELECT "user", module, msg FROM pinoLogs WHERE "user" <> 'anonymous'`]: ({ user, module, msg }) =>
      when(user !== 'anonymous', () => ({ user, module, msg })),
    [`SELECT to_timestamp(time / 1000)::DATE AS day, split_part(req.url, '?', 1) AS path, res.statusCode // 100 AS class,
        responseTime > 50 AS slow, req.headers ->> 'user-agent' AS agent FROM pinoLogs WHERE req.url <> '/health'`]: m =>
      when(m.req && m.req.url !== '/health', () => ({
        day: day(m.time),
        path: m.req.url.split('?')[0],
        class: Math.floor(m.res.statusCode / 100),
        slow: m.responseTime > 50,
        agent: m.req.headers['user-agent'],
      })),
    [`SELECT err.type || ': ' || err.code AS problem, module ->> '$' AS module FROM (SELECT err, level, to_json(module) AS module FROM pinoLogs)
      WHERE level >= 50`]: m => when(m.level >= 50, () => ({ problem: `Error: ${m.err.code}`, module: m.module })),
    'SELECT * EXCLUDE (pid, hostname) REPLACE (sha256("user") AS "user") FROM pinoLogs': m => [
      { ...without(m, 'pid', 'hostname'), user: sha256(m.user) },
    ],
  },
  winstonLogs: {
    [`SELECT strftime(value_timestamp, '%Y-%m-%d %H') AS hour, upper(level) AS level, message FROM winstonLogs
      WHERE value_timestamp >= '2025-03-09T07:00:00Z'`]: m =>
      when(m.timestamp >= '2025-03-09T07', () => ({
        hour: m.timestamp.slice(0, 13).replace('T', ' '),
        level: m.level.toUpperCase(),
        message: m.message,
      })),
    "SELECT message ->> 'event' AS event, (message ->> 'attempt')::INTEGER AS attempt FROM winstonLogs WHERE json_type(message) = 'OBJECT'":
      m => when(typeof m.message === 'object', () => m.message),
  },
  otlpLogs: {
    [`SELECT make_timestamp(l.timeUnixNano::BIGINT // 1000) AT TIME ZONE 'UTC' AS logged, l.body.stringValue AS body ${fromLogs}
      WHERE l.severityNumber >= 17`]: m =>
      logRecords(m)
        .filter(l => l.severityNumber >= 17)
        .map(l => ({ logged: iso(Number(l.timeUnixNano.slice(0, -6))), body: l.body.stringValue })),
    [`SELECT l.severityText AS severity, l.attributes, list_filter(l.attributes, lambda a: a.key = 'user.id')[1].value.stringValue AS who ${fromLogs}`]:
      m => logRecords(m).map(l => ({ severity: l.severityText, attributes: l.attributes, who: attribute(l, 'user.id')?.stringValue })),
  },
  otlpTraces: {
    [`SELECT span.traceId, (span.endTimeUnixNano::BIGINT - span.startTimeUnixNano::BIGINT) / 1e6 AS ms,
        CASE span.status.code WHEN 2 THEN 'error' ELSE 'ok' END AS outcome ${fromSpans}`]: m =>
      spans(m).map(span => ({
        traceId: span.traceId,
        ms: Number(BigInt(span.endTimeUnixNano) - BigInt(span.startTimeUnixNano)) / 1e6,
        outcome: span.status.code === 2 ? 'error' : 'ok',
      })),
    [`SELECT span.spanId, coalesce(kv.value.doubleValue, kv.value.intValue) AS took ${fromSpans}, unnest(span.attributes) d(kv)
      WHERE kv.key = 'took'`]: m => spans(m).map(span => ({ spanId: span.spanId, took: Object.values(attribute(span, 'took'))[0] })),
  },
}
