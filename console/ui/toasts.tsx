import { Toast } from '@base-ui/react/toast'
import { CircleCheck, TriangleAlert, X } from 'lucide-react'
import type { ReactNode } from 'react'
import { warningText } from '../lib/wording.ts'

const manager = Toast.createToastManager()

/** What a change has done. */
export type Outcome = string | { readonly title: string; readonly warnings?: readonly string[] | undefined }

/** Confirms a change. With warnings, the confirmation stays until it is dismissed. Errors stay where they happened. */
export function toast(outcome: Outcome): void {
  const { title, warnings = [] } = typeof outcome === 'string' ? { title: outcome } : outcome
  manager.add(warnings.length === 0 ? { title } : { title, description: warnings.map(warningText).join('\n'), type: 'warning', timeout: 0 })
}

export function Toasts(): ReactNode {
  return (
    <Toast.Provider toastManager={manager} timeout={4000} limit={20}>
      <Toast.Viewport className="toasts">
        <ToastList />
      </Toast.Viewport>
    </Toast.Provider>
  )
}

function ToastList(): ReactNode {
  return Toast.useToastManager().toasts.map(item => (
    <Toast.Root key={item.id} toast={item} className="toast">
      {item.type === 'warning' ? <TriangleAlert /> : <CircleCheck />}
      <div>
        <Toast.Title render={<p />} />
        <Toast.Description />
      </div>
      {item.type === 'warning' && (
        <Toast.Close className="button icon" aria-label="Dismiss" aria-hidden={false}>
          <X />
        </Toast.Close>
      )}
    </Toast.Root>
  ))
}
