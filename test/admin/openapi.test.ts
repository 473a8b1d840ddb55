/** The OpenAPI document that a broker serves. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Validator } from '@seriousme/openapi-schema-validator'
import { routes } from '../../src/contract/routes.ts'
import { startCluster, urlOf } from './support.ts'

interface Operation {
  readonly operationId: string
  readonly parameters: readonly { readonly name: string; readonly in: string }[]
}

const url = urlOf((await startCluster(1)).brokers[0]!)

test('it is valid OpenAPI 3.1, and has every route once with the parameters of its path', async () => {
  const document = (await (await fetch(`${url}/api/v1/openapi.json`)).json()) as { paths: Record<string, Record<string, Operation>> }
  const validator = new Validator()
  assert.deepEqual(await validator.validate(document), { valid: true })
  assert.equal(validator.version, '3.1')
  const ids = Object.entries(document.paths).flatMap(([path, operations]) =>
    Object.values(operations).map(({ operationId, parameters }) => {
      const named = parameters.filter(parameter => parameter.in === 'path').map(({ name }) => `{${name}}`)
      assert.deepEqual(named, path.match(/\{\w+\}/g) ?? [], path)
      return operationId
    }),
  )
  assert.deepEqual(ids.toSorted(), [...new Set(Object.values(routes).map(({ id }) => id))].toSorted())
})
