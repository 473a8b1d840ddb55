/** One object in the default spellings of the usual JSON libraries: `text` is `writtenText`, `large` 1e25, and `small` 1e-7. */

export const writtenText = `Müller 東京 😀 <a&b> it's x=1+2 a/b "hi" C:\\dir`

export const writtenBy: Readonly<Record<string, string>> = {
  Python: String.raw`{"text": "M\u00fcller \u6771\u4eac \ud83d\ude00 <a&b> it's x=1+2 a/b \"hi\" C:\\dir", "large": 1e+25, "small": 1e-07}`,
  Jackson: String.raw`{"text":"Müller 東京 \uD83D\uDE00 <a&b> it's x=1+2 a/b \"hi\" C:\\dir","large":1.0E25,"small":1.0E-7}`,
  Gson: String.raw`{"text":"Müller 東京 😀 \u003ca\u0026b\u003e it\u0027s x\u003d1+2 a/b \"hi\" C:\\dir","large":1.0E25,"small":1.0E-7}`,
  Go: String.raw`{"text":"Müller 東京 😀 \u003ca\u0026b\u003e it's x=1+2 a/b \"hi\" C:\\dir","large":1e+25,"small":1e-7}`,
  'System.Text.Json': String.raw`{"text":"M\u00FCller \u6771\u4EAC \uD83D\uDE00 \u003Ca\u0026b\u003E it\u0027s x=1\u002B2 a/b \u0022hi\u0022 C:\\dir","large":1E+25,"small":1E-07}`,
  'Json.NET': String.raw`{"text":"Müller 東京 😀 <a&b> it's x=1+2 a/b \"hi\" C:\\dir","large":1E+25,"small":1E-07}`,
  PHP: String.raw`{"text":"M\u00fcller \u6771\u4eac \ud83d\ude00 <a&b> it's x=1+2 a\/b \"hi\" C:\\dir","large":1.0e+25,"small":1.0e-7}`,
}
