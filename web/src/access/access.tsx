// The entry point of the script with the access and audit pages.
import type { ComponentChildren } from 'preact'
import { AccountPage, AccountsPage } from './accounts'
import { AuditPage } from './audit'
import { BindingsPage } from './bindings'
import { LoginsPage } from './logins'
import { ModePage } from './mode'
import { ProvidersPage } from './providers'
import { RolesPage } from './roles'

export function accessPageAt([section, tab, name]: string[]): ComponentChildren {
  if (section === 'audit') return <AuditPage />
  switch (tab) {
    case 'roles':
      return <RolesPage />
    case 'bindings':
      return <BindingsPage />
    case 'logins':
      return <LoginsPage />
    case 'providers':
      return <ProvidersPage />
    case 'mode':
      return <ModePage />
    default:
      return name ? <AccountPage name={name} /> : <AccountsPage />
  }
}
