/** Settings for links to other clusters (docs/MIGRATION.md). */
import { text } from './setting.ts'

export const linkSettings = {
  'link.config.dir': text(
    '',
    /^[^\0]*$/,
    'a directory path',
    'Directory with the client.properties files for cluster links. A user with ALTER on the cluster can make the broker authenticate to any address with any .properties file directly in this directory. If empty, new links cannot name a file, and existing links read theirs from the working directory.',
  ),
}
