import type { Variables } from '../../env.ts'

/** Returns the region that the variables name, in the order of the AWS CLI. The SDK for JavaScript reads only the first. */
export function regionIn(variables: Variables = {}): string | undefined {
  return variables['AWS_REGION'] || variables['AWS_DEFAULT_REGION'] || undefined
}
