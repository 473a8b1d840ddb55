/** What the console shows before it has a session. */
import { useMutation, useQuery } from '@tanstack/react-query'
import type { ReactNode } from 'react'
import { hasStatus, signIn } from '../lib/api.ts'
import { base64Of, bytesOf } from '../lib/bytes.ts'
import { signOnTrouble, wantsToken } from '../lib/credentials.ts'
import { begin, providerName } from '../lib/sign-on.ts'
import { TextField, valuesOf } from '../ui/fields.tsx'
import type { Values } from '../ui/fields.tsx'
import { Failure, Notice } from '../ui/states.tsx'

export function Entrance({ title, children }: { title: string; children: ReactNode }): ReactNode {
  return (
    <main className="entrance">
      <div className="card">
        <img src="console/icon.svg" alt="" width={44} height={44} />
        <h1>{title}</h1>
        {children}
      </div>
    </main>
  )
}

export function SignIn(): ReactNode {
  // If the broker does not tell, the form remains.
  const { data: provider, isPending } = useQuery({ queryKey: ['provider'], queryFn: providerName })
  if (isPending) return null
  return <Entrance title="Sign in to Bayou">{provider ? <SingleSignOn provider={provider} /> : <Form isAlone />}</Entrance>
}

function SingleSignOn({ provider }: { provider: string }): ReactNode {
  const { mutate, error, isPending } = useMutation({ mutationFn: begin })
  const trouble = error ?? signOnTrouble()
  return (
    <>
      {trouble && <Failure error={trouble} />}
      <button type="button" className="button primary" aria-busy={isPending} onClick={() => mutate()} autoFocus>
        <span>Sign in with {provider}</span>
      </button>
      <details>
        <summary>{wantsToken() ? 'Use a token' : 'Use a password'}</summary>
        <Form />
      </details>
    </>
  )
}

function Form({ isAlone = false }: { isAlone?: boolean }): ReactNode {
  const isToken = wantsToken()
  const headerOf = (values: Values): string =>
    isToken ? `Bearer ${values.text('token')}` : `Basic ${base64Of(bytesOf(`${values.exact('user')}:${values.exact('password')}`))}`
  const { mutate, error, isPending } = useMutation({ mutationFn: (values: Values) => signIn(headerOf(values)) })
  const trouble = isAlone && error === null && signOnTrouble()
  const refusal = isToken ? 'Invalid token.' : 'Invalid user name or password.'
  return (
    <form
      className="stack"
      onSubmit={event => {
        event.preventDefault()
        mutate(valuesOf(event.currentTarget))
      }}
    >
      {trouble && <Failure error={trouble} />}
      {isToken ? (
        <TextField
          label="Token"
          hint="The value of the http.token setting, or an OAuth token as used for SASL/OAUTHBEARER."
          name="token"
          type="password"
          pattern="[ -~]+"
          required
          autoFocus={isAlone}
        />
      ) : (
        <>
          <TextField label="User name" hint="Your SASL user name." name="user" autoComplete="username" required autoFocus={isAlone} />
          <TextField label="Password" name="password" type="password" autoComplete="current-password" required />
        </>
      )}
      {error && (hasStatus(error, 401) ? <Notice tone="danger" title={refusal} /> : <Failure error={error} />)}
      <button className={isAlone ? 'button primary' : 'button'} aria-busy={isPending}>
        Sign in
      </button>
    </form>
  )
}
