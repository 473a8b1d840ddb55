/** Publishing with provenance needs the field `repository` of package.json to name the repository that built the package. */

/** Returns the text of package.json with the repository of this run of GitHub Actions. Elsewhere it returns the text unchanged. */
export function withRepository(manifest: string, { GITHUB_SERVER_URL: server, GITHUB_REPOSITORY: name }: NodeJS.ProcessEnv): string {
  if (!server || !name) return manifest
  const repository = { type: 'git', url: `git+${server}/${name}.git` }
  return `${JSON.stringify({ ...(JSON.parse(manifest) as object), repository }, null, 2)}\n`
}
