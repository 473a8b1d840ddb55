/** Every change is made in one of these dialogs. A dialog is open while it is rendered. */
import { Dialog } from '@base-ui/react/dialog'
import { Menu } from '@base-ui/react/menu'
import { Ellipsis } from 'lucide-react'
import type { LucideIcon } from 'lucide-react'
import { createContext, use, useRef, useState } from 'react'
import type { ReactNode } from 'react'
import { useChange } from '../lib/api.ts'
import { useSession } from '../lib/session.ts'
import { TextField, valuesOf } from './fields.tsx'
import type { Values } from './fields.tsx'
import { Failure, Notice } from './states.tsx'
import { toast } from './toasts.tsx'
import type { Outcome } from './toasts.tsx'

const CloseContext = createContext(() => {})

/** Returns the open dialog, to be rendered, and the function that opens one. */
export function useDialog(): readonly [ReactNode, (dialog: ReactNode) => void] {
  const [dialog, setDialog] = useState<ReactNode>(null)
  return [dialog && <CloseContext value={() => setDialog(null)}>{dialog}</CloseContext>, setDialog]
}

interface FormDialogProps {
  readonly title: string
  readonly description?: ReactNode
  /** The label of the button. */
  readonly action: string
  /** Returns the confirmation to show. */
  readonly onSubmit: (values: Values) => Promise<Outcome>
  readonly isDestructive?: boolean
  /** Must be typed before the button works. */
  readonly confirmation?: string | undefined
  readonly isBlocked?: boolean
  /** The dialog changes nothing, so it also works where changes are not allowed. */
  readonly onlyReads?: boolean
  readonly isWide?: boolean
  /** Shows an error in its own way. */
  readonly failure?: (error: Error, dismiss: () => void) => ReactNode
  readonly children?: ReactNode
}

export function FormDialog(props: FormDialogProps): ReactNode {
  const { title, description, action, onSubmit, isDestructive, confirmation, isBlocked, onlyReads, isWide, failure, children } = props
  const close = use(CloseContext)
  const { mayChange, hint } = useSession()
  const [typed, setTyped] = useState('')
  const submit = async (values: Values): Promise<void> => {
    toast(await onSubmit(values))
    close()
  }
  const change = useChange(submit, onlyReads)
  const button = useRef<HTMLButtonElement>(null)
  const dismiss = (): void => {
    change.reset()
    button.current?.focus()
  }
  const isRefused = !mayChange && !onlyReads
  const isReady = !isRefused && !isBlocked && (confirmation === undefined || typed === confirmation)
  // A request that has been sent cannot be taken back.
  const isCommitted = change.isPending && !onlyReads
  return (
    <Dialog.Root open onOpenChange={() => isCommitted || close()} disablePointerDismissal>
      <Dialog.Portal>
        <Dialog.Backdrop className="backdrop" />
        <Dialog.Popup className={isWide ? 'dialog wide' : 'dialog'} role={isDestructive ? 'alertdialog' : 'dialog'}>
          <form
            onSubmit={event => {
              event.preventDefault()
              if (isReady) change.start(valuesOf(event.currentTarget))
            }}
          >
            <div className="dialog-body">
              <div>
                <Dialog.Title>{title}</Dialog.Title>
                {description && <Dialog.Description className="muted">{description}</Dialog.Description>}
              </div>
              {isRefused && (
                <Notice tone="warning" title="This broker does not allow changes over HTTP.">
                  {hint}
                </Notice>
              )}
              {children}
              {confirmation !== undefined && (
                <TextField
                  label={
                    <>
                      Type <code>{confirmation}</code> to confirm
                    </>
                  }
                  onChange={event => setTyped(event.target.value)}
                />
              )}
            </div>
            <div className="dialog-foot">
              {change.error && (failure?.(change.error, dismiss) ?? <Failure error={change.error} />)}
              <Dialog.Close className="button" disabled={isCommitted}>
                Cancel
              </Dialog.Close>
              <button
                ref={button}
                className={isDestructive ? 'button danger' : 'button primary'}
                disabled={!isReady}
                aria-busy={change.isPending}
              >
                {action}
              </button>
            </div>
          </form>
        </Dialog.Popup>
      </Dialog.Portal>
    </Dialog.Root>
  )
}

interface DialogButtonProps {
  readonly label: string
  readonly icon?: LucideIcon
  /** `icon` shows the icon alone. */
  readonly kind?: 'plain' | 'primary' | 'icon'
  /** The dialog. */
  readonly children: ReactNode
}

export function DialogButton({ label, icon: Icon, kind = 'plain', children }: DialogButtonProps): ReactNode {
  const [dialog, open] = useDialog()
  const naming = kind === 'icon' ? { 'aria-label': label, title: label } : {}
  return (
    <>
      <button type="button" className={`button ${kind}`} onClick={() => open(children)} {...naming}>
        {Icon && <Icon />}
        {kind !== 'icon' && label}
      </button>
      {dialog}
    </>
  )
}

interface MenuEntry {
  readonly label: string
  readonly icon: LucideIcon
  readonly isDestructive?: boolean
  readonly dialog: ReactNode
}

export function DialogMenu({ entries }: { entries: readonly MenuEntry[] }): ReactNode {
  const [dialog, open] = useDialog()
  return (
    <>
      <Menu.Root>
        <Menu.Trigger className="button square" aria-label="More actions">
          <Ellipsis />
        </Menu.Trigger>
        <Menu.Portal>
          <Menu.Positioner align="end" sideOffset={6}>
            <Menu.Popup className="menu">
              {entries.map(({ label, icon: Icon, isDestructive, dialog: content }) => (
                <Menu.Item key={label} className={isDestructive ? 'menu-item destructive' : 'menu-item'} onClick={() => open(content)}>
                  <Icon /> {label}
                </Menu.Item>
              ))}
            </Menu.Popup>
          </Menu.Positioner>
        </Menu.Portal>
      </Menu.Root>
      {dialog}
    </>
  )
}
