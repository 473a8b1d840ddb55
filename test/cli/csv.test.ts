/** CSV as spreadsheets save it, and what `bayou produce` makes of it. */
import assert from 'node:assert/strict'
import { Readable } from 'node:stream'
import { test } from 'node:test'
import type { ColumnType } from '../../src/cli/files/csv-readings.ts'
import { CsvFiles } from '../../src/cli/files/csv-records.ts'
import type { CsvOptions } from '../../src/cli/files/csv-records.ts'
import { asUtf8 } from '../../src/cli/lines.ts'
import { fc } from '../support/fast-check.ts'
import { firstSeed } from '../support/seeds.ts'

interface Options extends CsvOptions {
  readonly known?: Readonly<Record<string, ColumnType>>
  readonly chunkBytes?: number
}

async function load(inputs: readonly (string | Buffer)[], { known = {}, chunkBytes = 65_536, ...options }: Options) {
  const warnings: string[] = []
  const warn = (text: string): void => void warnings.push(text)
  const files = new CsvFiles(options, new Map(Object.entries(known)))
  const readers = []
  for (const bytes of inputs.map(input => Buffer.from(input))) {
    const chunks = Array.from({ length: Math.ceil(bytes.length / chunkBytes) }, (_, at) =>
      bytes.subarray(at * chunkBytes, (at + 1) * chunkBytes),
    )
    readers.push((await files.add(() => asUtf8(Readable.from(chunks)), null, warn)).read)
  }
  const summary = files.settle(warn)
  const entries = (await Promise.all(readers.map(reader => Array.fromAsync(reader(Number, false))))).flat(2)
  return { entries, warnings, summary }
}

/** The values, and then the warnings. */
async function read(input: string | Buffer | string[], options: Options = {}): Promise<string[]> {
  const { entries, warnings } = await load(Array.isArray(input) ? input : [input], options)
  return [...entries.map(({ value }) => String(value)), ...warnings]
}
const column = async (cells: string[], options?: Options): Promise<string> =>
  (await read(`a\n${cells.map(cell => `"${cell}"`).join('\n')}`, options)).map(json => json.replace(/^\{"a":|\}$/g, '')).join(' ')

test('the ways in which spreadsheets save a table give the same records', async () => {
  const files = [
    'id,city,total\n007,"Köln, ""Süd""\nHbf",9.50\n8,,1200\n',
    '\ufeffid;city;total\r\n007;"Köln, ""Süd""\nHbf";9,50\r\n;;\r\n\r\n8;;1.200',
    'sep=|\r"id"|"city"|"total"||\r007|"Köln, ""Süd""\nHbf"|9.50||\r8||1,200||\r',
    Buffer.from('\ufeff\r\nid\tcity \ttotal\r\n007\t"Köln, ""Süd""\nHbf"\t9.50\r\n8\t\t 1200\r\n', 'utf16le'),
  ]
  const records = [String.raw`{"id":"007","city":"Köln, \"Süd\"\nHbf","total":9.50}`, '{"id":"8","city":null,"total":1200}']
  for (const file of files) assert.deepEqual(await read(file), records)
})

test('all cells of a column decide its type, and no digit is lost', async () => {
  assert.equal(await column(['1', '12345678901234567890']), '"1" "12345678901234567890"')
  assert.equal(await column(['1750000000000000', '9007199254740991']), '1750000000000000 9007199254740991')
  assert.equal(await column(['9007199254740992']), '"9007199254740992"')
  assert.equal(await column(['+4930123', '1']), '"+4930123" "1"')
  assert.equal(await column(['+1.5551234560', '+49.301234560']), '"+1.5551234560" "+49.301234560"')
  assert.equal(await column(['TRUE', 'false']), 'true false')
  assert.equal(await column(['0.12345678901234567890', '-1E-05']), '0.12345678901234567890 -1E-05')
  assert.equal(await column(['.25', '-.5', '+1.5', '−2', '1e-120']), '0.25 -0.5 1.5 -2 1e-120')
  assert.equal(await column(["1'200.50", '1,200,000']), '1200.50 1200000')
  assert.equal((await read('id,n\na,1\nTotal,1\n', { text: ['id'] })).length, 2)
  assert.equal((await read('kind,n\nsum,1\nmax,2\nsum,3\n')).length, 3)
  assert.equal(await column(['1.234'], { decimal: ',' }), '1234')
  assert.equal(await column(['1.234'], { decimal: '.' }), '1.234')
  assert.equal(await column(['1.234'], { text: ['a'] }), '"1.234"')
  assert.match(await column(['1', 'few', '2']), /^"1" "few" "2" the column a is sent as text, because of "few" in line 3/)
  assert.equal(await column(['75001', '01000', '69001']), '"75001" "01000" "69001"')
})

test('marks for a missing value are null, except in text', async () => {
  assert.equal(await column(['NA', '1', 'N/A', '#N/A', '\\N', 'NULL']), 'null 1 null null null null')
  assert.equal(await column(['2026-03-01', 'NA']), '"2026-03-01" null')
  assert.equal(await column(['FR', 'NA']), '"FR" "NA"')
  assert.equal(await column(['FR', '\\N']), '"FR" null')
  assert.equal(await column(['-', '1', '-999'], { null: ['-', '-999'] }), 'null 1 null')
  assert.equal(await column(['FR', 'NA'], { null: ['NA'] }), '"FR" null')
  assert.deepEqual(await read('a,b\nNA,NA\n1,NA\n'), ['{"a":null,"b":null}', '{"a":1,"b":null}'])
  await assert.rejects(read('land,n\nNA,1\n'), { message: /column land has no other value than "NA"/, hint: /--null.*--text land/ })
})

test('dates become ISO 8601, and need an order that the file shows', async () => {
  for (const day of [
    '25/03/2026',
    '3/25/2026',
    '25.03.2026',
    '25.3.2026',
    '25-03-2026',
    '2026/3/25',
    'Mar 25 2026',
    'March 25, 2026',
    '25-MAR-2026',
  ])
    assert.equal(await column([day]), '"2026-03-25"', day)
  assert.equal(await column(['04/03/2026', '25/03/2026']), '"2026-03-04" "2026-03-25"')
  assert.equal(await column(['3/25/2026 12:05 AM', '3/4/2026 1:05:09 PM']), '"2026-03-25 00:05:00" "2026-03-04 13:05:09"')
  assert.equal(await column(['2026-03-01T10:00:00.5+01:00', '01/01/2026']), '"2026-03-01T10:00:00.5+01:00" "2026-01-01"')
  assert.equal((await read('from,to\n01/02/2026,13/02/2026\n'))[0], '{"from":"2026-02-01","to":"2026-02-13"}')
  assert.equal(await column(['01/02/2026', '3/4/69'], { dateOrder: 'mdy' }), '"2026-01-02" "1969-03-04"')
  assert.equal(await column(['1.2.10', '10.0.0.1', '2024.1.5', '31/02/2026']), '"1.2.10" "10.0.0.1" "2024.1.5" "31/02/2026"')
  await assert.rejects(column(['01/02/2026']), { message: /column a, day and month cannot be told apart/, hint: /--date-order/ })
})

test('years of two digits lie from 1969 to 2068, if only one order fits', async () => {
  assert.equal(await column(['3/4/69', '3/25/68']), '"1969-03-04" "2068-03-25"')
  assert.equal(await column(['25-Mar-26', '5-Mar-26']), '"2026-03-25" "2026-03-05"')
  assert.equal(await column(['99/12/31', '00/01/02']), '"1999-12-31" "2000-01-02"')
  assert.equal((await read('from,to\n25/03/26,13/02/2026\n'))[0], '{"from":"2026-03-25","to":"2026-02-13"}')
  assert.match((await load(['sold\n3/25/26\n'], {})).summary, /sold \(date, with two-digit years from 1969 to 2068\)/)
  for (const file of ['a\n25-Mar-26\n', 'a\n25/03/26\n', 'a\n3/4/26\n', 'a\n25-Mar-26\n01/02/26\n5-Mar-26\n', 'a,b\n25/03/26,3/25/2026\n'])
    await assert.rejects(read(file), { message: /column a, day, month and year cannot be told apart/, hint: /--date-order/ }, file)
})

test('amounts and percentages are numbers as written, if all have one unit', async () => {
  assert.equal(await column(['$4,000', '$950', '-$12', '$-3', '($1,200)', 'NA']), '4000 950 -12 -3 -1200 null')
  assert.equal(await column(['93.5%', '+2%', '-0.5 %']), '93.5 2 -0.5')
  assert.equal((await read('a;b\n1.200,50 €;R$ 7\n'))[0], '{"a":1200.50,"b":7}')
  assert.match((await load(['price,share\n$5,7%\n'], {})).summary, /price \(number, without its \$\), share \(number, without its %\)/)
  for (const odd of ['€5', '5', '$5 each'])
    assert.match(await column(['$4', odd, '$6']), /^"\$4" ".+" "\$6" the column a is sent as text, because of/)
  assert.match(await column(['2026-03-25%']), /^"2026-03-25%"/)
  assert.equal((await read(`a\n${'$12\n'.repeat(2000)}12\n`))[0], '{"a":"$12"}')
  for (const cell of ['$4.000', '4,000 €']) await assert.rejects(read(`a,b\n"${cell}",x\n`), /could be a decimal or a thousands separator/)
})

test('backslashes are escapes where Spark and databases write them', async () => {
  const textsOf = async (file: string, options?: Options) => (await read(file, options)).map(json => JSON.parse(json).text)
  const ofSpark = String.raw`1|"15\" screen|black"¶2|C:\dir\¶3|"C:\\dir|x\\"¶4|"q\\\""¶5|"\"¶\\"¶6|""¶`.replaceAll('¶', '\n')
  for (const delimiter of [',', '\t'])
    for (const chunkBytes of [3, 1000])
      assert.deepEqual(await textsOf(`id|text\n${ofSpark}`.replaceAll('|', delimiter), { chunkBytes }), [
        `15" screen${delimiter}black`,
        'C:\\dir\\',
        `C:\\dir${delimiter}x\\`,
        'q\\"',
        '"\n\\',
        null,
      ])
  assert.deepEqual(await textsOf('id,text\n1,"C:\\dir\\"\n2,"say ""\\n"" now"\n'), ['C:\\dir\\', 'say "\\n" now'])
  assert.deepEqual(await textsOf('id,text\n1,"{""a"": ""\\\\"", ""b"": 1}"\n'), ['{"a": "\\\\", "b": 1}'])

  const ofCopy = 'id\ttext\n1\t"a\\tb\\\\\n2\t\\N\n3\t\\\\N\n'
  assert.deepEqual(await textsOf(ofCopy, { escapes: 'all' }), ['"a\tb\\', null, '\\N'])
  assert.deepEqual(await textsOf(ofCopy, { escapes: 'none' }), ['"a\\tb\\\\', null, '\\\\N'])
  assert.deepEqual(await textsOf('id\ttext\n1\tC:\\temp\n2\tC:\\Users\n'), ['C:\\temp', 'C:\\Users'])
  for (const file of [ofCopy, 'id,text\n1,"a\\\\b, c"\n'])
    await assert.rejects(read(file), { message: /backslash could be an escape or a character in line 2/, hint: /--escapes all/ })
})

test('a file has one decimal mark', async () => {
  assert.equal((await read('a;b\n45.125;0.125\n'))[0], '{"a":45.125,"b":0.125}')
  assert.equal((await read('a;b\n45.125;0,05\n'))[0], '{"a":45125,"b":0.05}')
  assert.equal((await read('a\tb\n45.125\t1.200,5\n'))[0], '{"a":45125,"b":1200.5}')
  assert.equal((await read('a;b\n45;0,5\n'))[0], '{"a":45,"b":0.5}')
  assert.equal((await read('a;b\n1,759;40,5\n'))[0], '{"a":1.759,"b":40.5}')
  assert.equal((await read('a\tb\tc\n45.125\t0.125\t2,3\n'))[0], '{"a":45.125,"b":0.125,"c":"2,3"}')
  assert.equal((await read('a,b\n45.125,x\n'))[0], '{"a":45.125,"b":"x"}')
  assert.equal((await read('a,b,c\n"1,200",9.5,"10,11"\n'))[0], '{"a":1200,"b":9.5,"c":"10,11"}')
  await assert.rejects(read('a,b\n"1,200",x\n'), /column a, the separator in "1,200" in line 2 could be/)
  await assert.rejects(read('a,b\n"9,50",x\n'), /column a, "9,50" in line 2 could be a number or a list/)
  await assert.rejects(read('a;b\n9,50;1.5\n'), /"9,50" in line 2 has a decimal comma, but "1.5" in line 2 has a decimal point/)
})

test('cells that may be lists do not settle the numbers of another column', async () => {
  const refusal = { message: /column a, the separator in ".*" in line 2 could be/, hint: /--decimal/ }
  for (const file of [
    'a\tb\n45.125\t2,3\n',
    'a;b\n45.125;10,11\n',
    'a\tb\n1,234\t2,3\n',
    'a,b\n1.200,"2,5"\n',
    'a\tb\n45.125\t1.234.567\n',
    'a\tb\tc\n1.200\t1.1\t9,05\n',
    ['a,b\n7,x\n', 'a;b\n1.200;x\n'],
  ])
    await assert.rejects(read(file), refusal, String(file))
  assert.equal((await read('a\tb\n45.125\t2,3\n', { decimal: '.' }))[0], '{"a":45.125,"b":"2,3"}')
  assert.equal((await read('a\tb\n45.125\t2,3\n', { decimal: ',' }))[0], '{"a":45125,"b":2.3}')
})

test('lists of three-digit numbers and IP addresses do not lose their separators', async () => {
  for (const file of ['a,b\n"101,102",9.5\n205,1\n', 'a,b\n"200,301,404",x\n', 'a\tb\n192.168.100.101\tx\n10.100.200.254\ty\n'])
    await assert.rejects(read(file), { message: /column a, ".*" in line 2 could be a number/, hint: /--decimal.*--text a/ }, file)
  assert.equal((await read('a,b\n"101,102",9.5\n"250,000",1\n'))[0], '{"a":101102,"b":9.5}')
  assert.equal((await read('a,b\n"101,102",9.5\n', { decimal: '.' }))[0], '{"a":101102,"b":9.5}')
  assert.equal((await read('a,b\n101.125,205\n'))[0], '{"a":101.125,"b":205}')
  assert.equal((await read('a,b\n192.168.100.101,x\n'))[0], '{"a":"192.168.100.101","b":"x"}')
})

test('a range of times is no time with an offset', async () => {
  for (const range of ['2026-03-25 10:00-11:00', '25/03/2026 10:00-11:00', '25.03.2026 9:30-12'])
    assert.equal(await column([range]), `"${range}"`)
  assert.equal(await column(['25/03/2026 10:00:00-05:00']), '"2026-03-25 10:00:00-05:00"')
})

test('a word before a date is dropped only if it is a weekday, and account codes are no dates', async () => {
  for (const cell of ['Berlin, 25.03.2026', 'Monaco, 25 March 2026', 'unpaid, 2026-03-25', '4000.10.01', '6100-1-2', '1001/2/3'])
    assert.equal(await column([cell]), `"${cell}"`)
  for (const cell of ['Wed, 25 Mar 2026', 'Wednesday, March 25, 2026', '2026.03.25']) assert.equal(await column([cell]), '"2026-03-25"')
  assert.equal(await column(['1899/12/30', '9999/12/31', '31.12.4712']), '"1899-12-30" "9999-12-31" "4712-12-31"')
})

test('account codes that end in four digits are no dates', async () => {
  for (const cell of ['10-20-5100', '15.02.6100', '11/20/1034']) assert.equal(await column([cell]), `"${cell}"`)
  assert.equal(await column(['14 Oct 1066', '31.12.3000', '01/01/0001']), '"1066-10-14" "3000-12-31" "0001-01-01"')
})

test('a word that only ends in "version" does not make numbers text', async () => {
  for (const name of ['extraversion', 'risk_aversion', 'riskAversion', 'DIVERSION_RATE', 'InversionHeight', 'mean reversion'])
    assert.deepEqual(await read(`${name}\n3.50\n`), [`{"${name}":3.50}`])
  for (const name of ['javaVersion', 'firmwareversion', 'MINVERSION', 'os_version', 'release'])
    assert.deepEqual(await read(`${name}\n1.10\n`), [`{"${name}":"1.10"}`])
})

test('a column that shows a decimal comma keeps it beside one with a decimal point', async () => {
  for (const file of ['a;b\n1.200,50;-23.5505\n', 'a\tb\n1200,50\t-23.5505\n9,05\t1\n'])
    assert.equal((await read(file))[0], '{"a":1200.50,"b":-23.5505}')
  assert.equal((await read('a\tb\tc\n9,05\t0.5\t2,3\n'))[0], '{"a":9.05,"b":0.5,"c":"2,3"}')
  assert.equal((await read('a\tb\n1,000\t0.5\n12,50\t1\n'))[0], '{"a":"1,000","b":0.5}')
  assert.equal((await read('a,b\n"9,05",0.5\n'))[0], '{"a":"9,05","b":0.5}')
  await assert.rejects(read('a;b;c\n9,05;0.5;1.234\n'), /column c, the separator in "1.234"/)
  await assert.rejects(read('a;b;c\n9,05;0.5;2,3\n'), /column c, "2,3" in line 2 has a decimal comma, but/)
})

test('a plus sign does not turn a thousands separator into a decimal mark', async () => {
  for (const file of ['a\tb\n+1,234\t45,125\n', 'a;b\n+1.234;45.125\n'])
    await assert.rejects(read(file), /column a, the separator in "\+1.234" in line 2 could be/)
  assert.deepEqual(await read('a\tb\n+1,234\t0.5\n'), ['{"a":1234,"b":0.5}'])
  assert.deepEqual(await read('a;b\n+1.234;0,05\n'), ['{"a":1234,"b":0.05}'])
  assert.deepEqual(await read('a,b\n+1.234,+49.301.234.567\n'), ['{"a":1.234,"b":"+49.301.234.567"}'])
})

test("the commas in the numbers of R's write.csv2 are decimal marks", async () => {
  assert.equal((await read('"";"a";"b"\n"1";1,234;20,5\n'))[0], '{"index":1,"a":1.234,"b":20.5}')
  assert.equal((await read('"";"a"\n"1";101,125\n'))[0], '{"index":1,"a":101.125}')
  for (const file of ['"";"a"\n"1";1.234\n', '"","a"\n"1","1,234"\n', ['"";"a"\n"1";7\n', 'a;b\n1,234;x\n']])
    await assert.rejects(read(file), /could be a decimal or a thousands separator/)
})

test('the files of one export get the same columns, together or one by one', async () => {
  assert.deepEqual(await read(['zip,day,n\n75001,01/02/2026,NA\n', 'zip,n,day\n01000,2,13/03/2026\n']), [
    '{"zip":"75001","day":"2026-02-01","n":null}',
    '{"zip":"01000","n":2,"day":"2026-03-13"}',
  ])
  const known = { zip: 'text', land: 'text', n: 'number' } as const
  assert.deepEqual(await read('zip,land,n\n75001,NA,NA\n', { known }), ['{"zip":"75001","land":"NA","n":null}'])
  await assert.rejects(read('n\n1\ncalm\n', { known }), /column n has numbers in the topic, but "calm" in line 3 is no number/)
  assert.deepEqual(await read('n\ncalm\n', { known, text: ['n'] }), ['{"n":"calm"}'])
})

test('quotes between tabs are characters if the file has no quoting', async () => {
  const textsOf = async (...cells: string[]) =>
    (await read(`id\ttext\n${cells.map((cell, id) => `${id}\t${cell}\n`).join('')}`)).map(json => JSON.parse(json).text)
  for (const cells of [['"Best screen', 'late', 'I wanted 27"'], ['"Good" it says', '"Fine"'], ['"']])
    assert.deepEqual(await textsOf(...cells), cells)
  assert.deepEqual(await textsOf('"two\nlines"', '"a\tb"', '"say ""hi"""'), ['two\nlines', 'a\tb', 'say "hi"'])
})

test('a title as wide as the table is refused, and --header-line skips it', async () => {
  for (const file of [
    'Stops of the bus\n\nstop\nHarbour\nMarket\n',
    'Report,by Ann\n\nstop,town\nMill,Ely\n',
    'Report,by Ann\nstop,n\nMill,1\n',
  ]) {
    const headerLine = file.split('\n').findIndex(line => line.startsWith('stop')) + 1
    await assert.rejects(read(file), { message: /^line 1 may be a title/, hint: new RegExp(`--header-line ${headerLine}`) })
    assert.match((await read(file, { headerLine }))[0]!, /^\{"stop":"(Harbour|Mill)"/)
  }
  for (const file of ['stop,n\n\nMill,1\nDock,2\n', 'stop\r\r\nMill\r\r\nDock\r\r\n', 'stop,n\nMill,NA\nDock,2\n'])
    assert.equal((await read(file)).length, 2, file)
})

test('what is damaged or can be read in two ways is refused with its line', async () => {
  const cases: [string | Buffer, RegExp][] = [
    ['a;b\n1;1.234\n', /"1.234" in line 2 could be a decimal or a thousands separator/],
    ['a,b;c\n1,2;3\n', /delimiter is ambiguous: it could be "," or ";"/],
    ['name\nDoe, John\nRoe, Jane\n', /line 2 has a value in column 2, which has no name/],
    ['total\n9,50\n3,20\n', /line 2 has a value in column 2, which has no name/],
    ['a,b\nx,y,q\nz,w,r\n', /line 2 has a value in column 3, which has no name/],
    ['a,b\n1,2\n3\n', /line 3 has 1 field, but the header has 2/],
    ['id,n\na,1\nTotal,1\n', /line 3 looks like a totals row/],
    ['id,mass\n,kg\n1,2\n', /line 2 looks like names or units: kg/],
    ['a,a\n1,2\n', /the duplicate column name a/],
    ['a,b\n1,2\na,b\n', /line 3 repeats the header/],
    ['a,b\n1,"2\n3,4\n', /line 2 has a misplaced or unclosed quote/],
    ['a,b\n"x\ny",2\n3,"4"5\n', /line 4 has a misplaced or unclosed quote/],
    [Buffer.from('a\nKöln\n', 'latin1'), /not UTF-8 text/],
    ['\n', /no header/],
  ]
  for (const [input, message] of cases) await assert.rejects(read(input), { code: 'INVALID_RECORD', message })
})

test('titles above the header are skipped with a note', async () => {
  for (const title of ['Report', 'Report;', 'Sales, first quarter\n', 'Report\r\nas of 2024-01-31\r\n']) {
    const [record, ...notes] = await read(`${title}\nid;total\n1;9,50\n`)
    assert.equal(record, '{"id":1,"total":9.50}')
    assert.match(notes[0]!, /^line 1 is skipped as a title above the header in line \d: (Report|Sales, first quarter)$/)
  }
  assert.deepEqual(await read('a;b\nx,y;2\nz,w;3\n'), ['{"a":"x,y","b":2}', '{"a":"z,w","b":3}'])
  assert.deepEqual(await read('name\nAnn\nDoe;x\n'), ['{"name":"Ann"}', '{"name":"Doe;x"}'])
})

test('spaces after delimiters are dropped if the header has them, and otherwise named', async () => {
  const warnings: string[] = []
  const keysOf = async (text: string) => {
    const found = await load([text], { keyColumn: 'key' })
    warnings.push(...found.warnings)
    return found.entries.map(({ key }) => key)
  }
  assert.deepEqual(await keysOf('id, "key"\n1, ann \n2, "b, c "\n'), ['ann', 'b, c '])
  assert.match(warnings[0]!, /spaces around values are trimmed/)
  assert.deepEqual(await keysOf('id,key\n1, 7\n'), [' 7'])
  assert.match(warnings.pop()!, /the column key is sent with leading or trailing spaces in its values, as in " 7" in line 2/)
  assert.match((await read('id,name\n1, Ann\n')).at(-1)!, /the column name is sent with leading or trailing spaces/)
})

test('titles, spaces, delimiters and line ends in any combination leave the records as they are', async () => {
  const text = fc.string({ unit: fc.constantFrom('x', ',', ';', '"', ' ', 'é', '|') }).map(inner => `t${inner}t`)
  const form = fc.record({
    titles: fc.array(fc.constantFrom('Report', 'Orders of March', 'as of 2024-03-31', ''), { maxLength: 3 }),
    isPadded: fc.boolean(),
    delimiter: fc.constantFrom(',', ';', '\t', '|', ', ', '; ', ' | '),
    end: fc.constantFrom('\n', '\r\n', '\r'),
  })
  const property = fc.property(fc.array(fc.tuple(fc.nat(999), text, text), { minLength: 1 }), form, async (rows, how) => {
    const quoted = (cell: string | number) => (/[,;"|]/.test(`${cell}`) ? `"${`${cell}`.replaceAll('"', '""')}"` : cell)
    const titles = how.titles.map(title => (how.isPadded ? title + how.delimiter.repeat(2) : title))
    const lines = [...titles, ...[['id', 'a', 'b'], ...rows].map(row => row.map(quoted).join(how.delimiter))]
    const found = await read(lines.join(how.end))
    assert.deepEqual(
      found.slice(0, rows.length),
      rows.map(([id, a, b]) => JSON.stringify({ id, a, b })),
    )
    assert.equal(found.length - rows.length, how.titles.filter(title => title !== '').length + Number(how.delimiter.endsWith(' ')))
  })
  await fc.assert(property, { seed: firstSeed + 1, numRuns: 150 })
})

test('any text comes back from its cell', async () => {
  const cell = fc.string({ unit: fc.constantFrom('x', ',', ';', '"', '\n', '\r', '\t', ' ', '😀', '\\') }).map(text => `t${text}`)
  const property = fc.property(
    fc.array(fc.tuple(cell, cell)),
    fc.constantFrom(',', ';', '\t'),
    fc.integer({ min: 1, max: 99 }),
    async (rows, delimiter, chunkBytes) => {
      const lines = [['a', 'b'], ...rows].map(row => row.map(text => `"${text.replaceAll('"', '""')}"`).join(delimiter))
      assert.deepEqual(
        await read(lines.join('\r\n'), { chunkBytes, headerLine: 1 }),
        rows.map(([a, b]) => JSON.stringify({ a, b })),
      )
    },
  )
  await fc.assert(property, { numRuns: 50 })
})

test('the last cell of a long file counts like the first', async () => {
  const endOf = async (cell: string) => (await read(`n\n${'12\n'.repeat(2000)}${cell}`, { null: ['99'] })).slice(1999, 2001).join('')
  assert.equal(await endOf('07'), '{"n":"12"}{"n":"07"}')
  assert.equal(await endOf('99'), '{"n":12}{"n":null}')
})

test('a file of many pieces has each row once', async () => {
  const numbers = [...Array(30_000).keys()]
  assert.deepEqual(
    await read(`n\r\n${numbers.join('\r\n')}`),
    numbers.map(n => `{"n":${n}}`),
  )
})

const LABELS = 'the first column (row labels) has no name in the header, so it is sent as the field index'

test('the files of pandas and R are sent with the labels of their rows', async () => {
  const known = { land: 'text' } as const
  const records = ['{"index":1,"land":"NA","celsius":20.5,"ok":true}', '{"index":2,"land":null,"celsius":null,"ok":false}', LABELS]
  assert.deepEqual(await read(',land,celsius,ok\n1,NA,20.5,True\n2,,,False\n', { known }), records)
  assert.deepEqual(await read('"","land","celsius","ok"\n"1","NA",20.5,TRUE\n"2",NA,NA,FALSE\n', { known }), records)
  assert.deepEqual(await read('"";"land";"celsius";"ok"\n"1";"NA";20,5;TRUE\n"2";NA;NA;FALSE\n', { known }), records)
  assert.deepEqual(await read(',0\n0,1.5\n'), ['{"index":0,"0":1.5}', LABELS])
  assert.equal((await read(',index\n2024-01-01,7\n'))[0], '{"row_index":"2024-01-01","index":7}')
  assert.equal((await read('"","mpg"\n"Mazda RX4",21\n'))[0], '{"index":"Mazda RX4","mpg":21}')
  for (const file of [',name\n0,ann\n1,bob\n', '"","name"\n"1","ann"\n"2","bob"\n']) assert.equal((await read(file)).length, 3, file)
  assert.equal((await read(',n\n7,1\n', { text: ['index'] }))[0], '{"index":"7","n":1}')
  assert.deepEqual(await read(',v\n0,1.125\n'), ['{"index":0,"v":1.125}', LABELS])
  await assert.rejects(read(',v\n0,1\n,v\n'), /line 3 repeats the header/)
  assert.deepEqual(await read('"","land"\n"",NA\n"",FR\n'), ['{"land":"NA"}', '{"land":"FR"}'], 'an empty first column has no labels')
})

test('a first column without a name is refused if the rows at the top may be something else', async () => {
  const withoutHeader = [
    ',2024-01-01 10:00,21.5\nA1,2024-01-01 10:01,21.7\n',
    ',2024-01-01 10:00,21.5\n0,2024-01-01 10:01,21.7\n',
    ',ann,5\n7,bob,6\n',
    ',ann,ceo\n1,bob,cto\n1,cy,cfo\n',
    '"","ann","5"\n"A1","bob","6"\n',
  ]
  const withTwoHeaders = [
    ',amount,amount2\n,sum,mean\ncountry,,\nfr,1,2\n',
    ',amount,amount2\n,sum,mean\n0,1,2\n',
    ',Q1,Q2\nregion,units,units\nnorth,1,2\n',
    ',Q1,Q2\nregion,2023,2024\nnorth,1,2\n',
    ',amount\ncountry,\nfr,1\n',
    '"","amount"\n"country",""\n"fr",1\n',
  ]
  for (const file of [...withoutHeader, ...withTwoHeaders, ',a,b\n,1,x\nTotal,1,\n'])
    await assert.rejects(
      read(file),
      { message: /column 1, which has no name|looks like data|may be a title/, hint: /--columns|--header-line/ },
      file,
    )
})

test('a first row of data is refused', async () => {
  for (const row of ['1,2026-05-04 10:00:00,20.5', '2026-05-04T10:00:00Z;hall', '7\tann\t31', 'hall,20.5', '20.5'])
    for (const rows of [[row], [row, row.replace(/\d/, '3')]])
      await assert.rejects(read(rows.join('\n')), { message: /^line 1 looks like data/, hint: /--columns/ })
})

test('a name that is a value of the kind of its column is refused', async () => {
  const rows = [
    ['3fa85f64-5717-4562-b3fc-2c963f66afa1,red', 'aa115f64-0717-4562-b3fc-2c963f66afa2,blue'],
    ['507f1f77bcf86cd799439011', '607f191e810c19729de860ea'],
    ['ann,31', 'bob,4.5'],
    ['ann,1987', 'bob,2001'],
    ['ann,2026-03-01', 'bob,2026-04-11'],
    ['ann,TRUE', 'bob,false'],
    ['ann,ann@example.com', 'bob,b@example.org'],
    ['ann,https://example.com/a', 'bob,http://example.org'],
    ['ORD-1001,red', 'ORD-17,blue'],
    ['ann,open', 'bob,closed', 'cy,open'],
    ['ann,NULL,3', 'bob,5,4'],
    ['ann,true'],
    ['A100,red', 'A205,blue'],
    ['v1,v2', 'v1,v3'],
    ['ann,unknown,3', 'bob,5,4'],
    ['ann,2000', 'bob,350'],
  ]
  for (const lines of rows) await assert.rejects(read(lines.join('\n')), /line 1 looks like data/, lines[0])
  for (const file of [
    'col1,col2\nval1,val2\n',
    'q1,q2\nq3,q4\n',
    'id,team1,team2\n7,team8,team3\n',
    'id,mail,is true\nORD-1,a@example.com,true\n',
    'name,@type\nann,x\n',
  ])
    assert.equal((await read(file)).length, 1, `no warning for ${file}`)
})

test('a header may have figures', async () => {
  for (const header of ['service,0.5,0.99', 'station,08:00,09:00', 'Kostenstelle;01.2024;02.2024', 'Modell;7,5;8,5'])
    assert.match(
      (await read(`${header}\n${['a', 1, 2].join(header.includes(';') ? ';' : ',')}\n`, { headerLine: 1 }))[0]!,
      /^\{"\w+":"a",".+":1,".+":2\}$/,
    )
  assert.equal((await read('0,1,label\n0.5,0.25,cat\n', { headerLine: 1 }))[0], '{"0":0.5,"1":0.25,"label":"cat"}')
  for (const file of ['land,2021,2022\nfr,1,3\n', 'land,2021-01-01\nfr,1\n', 'metric,50%,99.9%\nms,3,9\n', 'a,b\nx,y\n'])
    assert.equal((await read(file)).length, 1, `no warning for ${file}`)
  for (const file of ['region,2025\nnorth,-2.5\n', 'region,2025\nnorth,"1,200.5"\n', 'region,size,2025\nnorth,4,120\n'])
    assert.match((await read(file))[0]!, /"2025":[-\d]/)
  assert.equal((await read(',NA,1.5\n0,3,2.5\n'))[0], '{"index":0,"NA":3,"1.5":2.5}')
})

test('times and exponents do not decide which row is the header', async () => {
  assert.equal(
    (await read('Report\n\nid,2024-01-01T00:00Z,1e-3\na,1,2\n', { headerLine: 3 }))[0],
    '{"id":"a","2024-01-01T00:00Z":1,"1e-3":2}',
  )
  await assert.rejects(read('user,time\nann,never,web\nbob,2024-01-01T10:00:00Z,web\n'), /line 2 has a value in column 3/)
  assert.equal((await read('"","Report"\n"id","a","b"\n"x",NA,1\n"y",FR,2\n'))[0], '{"id":"x","a":"NA","b":1}')
})

test('the columns of a file without a header can be named', async () => {
  const columns = ['id', '0.5']
  assert.deepEqual(await read('1;20,5\n2;3\n', { columns }), ['{"id":1,"0.5":20.5}', '{"id":2,"0.5":3}'])
  assert.deepEqual(await read('id,0.5\nann,3\n', { columns }), ['{"id":"ann","0.5":3}'])
  for (const header of ['ID,0.5', ',0.5']) assert.deepEqual(await read(`${header}\nann,3\n`, { columns }), ['{"id":"ann","0.5":3}'])
  await assert.rejects(read('1,2,3\n', { columns }), { message: /column 3, which has no name/, hint: /--columns/ })
})

test('lists, versions and codes stay text', async () => {
  assert.match(await column(['1,2', '3']), /^"1,2" "3" the column a is sent as text, because of "1,2" in line 2/)
  assert.deepEqual(await read('version\n1.9\n1.10\n'), ['{"version":"1.9"}', '{"version":"1.10"}'])
  assert.deepEqual(await read('appVersion\n1.20\n'), ['{"appVersion":"1.20"}'])
  assert.deepEqual(await read('conversion,version\n0.10,7\n'), ['{"conversion":0.10,"version":7}'])
  assert.match(await column(['1234', '12E3']), /^"1234" "12E3" the column a is sent as text/)
  assert.equal(await column(['1,2'], { decimal: ',' }), '1.2')
  for (const cells of [
    ['9.50', '12.25', '7'],
    ['20.0', '3.25'],
    ['1.50', '2.5'],
    ['1.10', '2.50'],
    ['1e+05', '1.0E10', '1e3'],
  ])
    assert.equal(await column(cells), cells.join(' '))
})
