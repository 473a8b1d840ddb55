/**
 * Is loaded into the brokers of fixtures, so that their stores name nothing of the machine that has made them. The host is `fixture`,
 * and a link reaches its source at `source.test`, which stands for the port in FIXTURE_SOURCE_PORT.
 */
import { syncBuiltinESMExports } from 'node:module'
import { Socket } from 'node:net'
import os from 'node:os'

os.hostname = () => 'fixture'
syncBuiltinESMExports()

const connect = Reflect.get(Socket.prototype, 'connect')
Socket.prototype.connect = function (...args) {
  const [options] = args.flat()
  if (options.host === 'source.test') Object.assign(options, { host: '127.0.0.1', port: Number(process.env.FIXTURE_SOURCE_PORT) })
  return connect.apply(this, args)
}
