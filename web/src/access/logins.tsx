import { useCall } from '../api/live'
import { ActionButton } from '../ui/action'
import { Card, Empty } from '../ui/page'
import { Table } from '../ui/table'
import { Tags, Time } from '../ui/text'
import { grantTo } from './bindings'
import { AccessTab, accountOf, pollInterval, Subject } from './parts'
import { Expiry, isOwnToken, revoke } from './tokens'

export function LoginsPage() {
  const live = useCall('Access.ListTokens', {}, pollInterval)
  const roles = useCall('Access.ListRoles', {}, pollInterval).data?.roles
  return (
    <AccessTab tab="Logins" live={live}>
      {({ tokens }) => (
        <Card>
          <Table
            rows={tokens?.filter(({ subject, expired }) => !accountOf(subject) && !expired)}
            id={(t) => t.id}
            filterBy={(t) => `${t.description} ${t.subject} ${t.groups ?? ''}`}
            empty={
              <Empty>
                Nobody is signed in through an <a href="/access/providers">identity provider</a>.
              </Empty>
            }
            columns={[
              [
                'User',
                (t) => (
                  <>
                    {t.description} {isOwnToken(t) && <small>(this session)</small>}
                  </>
                ),
              ],
              ['Subject', (t) => <Subject of={t.subject} />],
              ['Groups', (t) => t.groups && <Tags of={t.groups} />],
              ['Signed in', (t) => <Time of={t.created} />],
              ['Expires', (t) => <Expiry of={t} />],
              [
                'Actions',
                (t) => (
                  <>
                    <ActionButton action={grantTo(t.subject!, roles)} disabled={!roles} />{' '}
                    <ActionButton action={revoke(t, `the login of ${t.description || t.subject}`)} />
                  </>
                ),
                'controls',
              ],
            ]}
          />
        </Card>
      )}
    </AccessTab>
  )
}
