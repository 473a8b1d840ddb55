/** Settings for an external schema registry. The built-in one needs none. */
import { secret, text } from './setting.ts'

export const schemaSettings = {
  'schema.registry.url': text(
    '',
    /^(https?:\/\/[^\s@,?#]+)?$/,
    'a single http or https URL without credentials',
    'URL of an external schema registry in which the broker looks up schemas. Setting it disables the built-in registry.',
  ),
  'schema.registry.user': text('', /^[^:]*$/, 'a name without a colon', 'User name or API key for the external schema registry.'),
  'schema.registry.password': secret(text('', /^/, 'a string', 'Password or API secret for the external schema registry.')),
  'schema.registry.ca': text(
    '',
    /^/,
    'a path',
    'Path of a PEM file with the CA certificates for the external schema registry. If empty, the Node.js defaults are used.',
  ),
}
