/** Completes npm's bill of materials. Scanners know the flaws of Node.js and DuckDB by their CPE, not by the npm packages that carry them. */

interface Component {
  readonly 'bom-ref': string
  readonly name: string
  readonly version: string
  readonly type?: string
  readonly scope?: string
  readonly cpe?: string
}

/** The part of CycloneDX that changes. */
export interface Materials {
  readonly metadata: { readonly component: Component }
  readonly components: readonly Component[]
  readonly dependencies: readonly { readonly ref: string; readonly dependsOn: readonly string[] }[]
}

export function withRuntimes(materials: Materials, dockerfile: string): Materials {
  const { metadata, components, dependencies } = materials
  const node = /^ARG BASE=node:([\d.]+)/m.exec(dockerfile)?.[1]
  // The package has DuckDB's version with a suffix, such as 2.0.0-r.1.
  const duckdb = components.find(({ name }) => name === '@duckdb/node-api')?.version.split('-')[0]
  const runtimes = [runtime('platform', 'nodejs', 'node.js', node), runtime('library', 'duckdb', 'duckdb', duckdb)]
  const refs = runtimes.map(component => component['bom-ref'])
  return {
    ...materials,
    components: [...components, ...runtimes],
    dependencies: dependencies.map(entry =>
      entry.ref === metadata.component['bom-ref'] ? { ...entry, dependsOn: [...entry.dependsOn, ...refs] } : entry,
    ),
  }
}

function runtime(type: string, vendor: string, name: string, version: string | undefined): Component {
  if (version === undefined) throw new Error(`The version of ${name} for the bill of materials was not found.`)
  const cpe = `cpe:2.3:a:${vendor}:${name}:${version}:*:*:*:*:*:*:*`
  return { 'bom-ref': `${name}@${version}`, type, name, version, scope: 'required', cpe }
}
