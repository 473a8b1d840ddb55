/** A schema by its id or GUID, as a message names it. If its subject is clear, the view leads on to that. */
import { SearchX } from 'lucide-react'
import { useEffect } from 'react'
import type { ReactNode } from 'react'
import { useApi } from '../lib/api.ts'
import { href, useRoute } from '../lib/router.ts'
import { Badge, Card, Page } from '../ui/layout.tsx'
import { Empty, Loaded, Skeleton } from '../ui/states.tsx'
import { typeNames } from './names.ts'
import { SchemaText } from './schema-lines.tsx'
import { References, SchemaButtons, VersionLinks } from './schema-parts.tsx'

const missing = (
  <Empty icon={SearchX} title="Schema not found" action={<a href="#/schemas">View all schemas</a>}>
    It may have been deleted, or it may belong to another registry.
  </Empty>
)

export function SchemaView({ id }: { id: string }): ReactNode {
  const query = useApi('GET /schemas/:schema', { schema: id })
  const likely = useRoute().params.get('subject')
  const uses = query.data?.uses ?? []
  const use = uses.length === 1 ? uses[0] : uses.findLast(({ subject }) => subject === likely)
  const target = use && href(['schemas', use.subject], { version: use.version })
  useEffect(() => {
    if (target !== undefined) location.replace(target)
  }, [target])
  return (
    <Page title={`Schema ${id}`} parent={['Schemas', '#/schemas']} badges={query.data && <Badge>{typeNames[query.data.type]}</Badge>}>
      <Loaded query={query} missing={missing}>
        {schema =>
          target !== undefined ? (
            <Skeleton />
          ) : (
            <>
              <Card
                title="Schema"
                note={schema.guid && `GUID ${schema.guid}`}
                actions={<SchemaButtons schema={schema} file={`schema-${id}`} />}
              >
                <SchemaText text={schema.text} />
              </Card>
              <div className="columns">
                <VersionLinks title="Subjects" note="Subject versions that use this schema." rows={uses} />
                <References schema={schema} />
              </div>
            </>
          )
        }
      </Loaded>
    </Page>
  )
}
