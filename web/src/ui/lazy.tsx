import type { ComponentChildren } from 'preact'
import { useEffect, useRef, useState } from 'preact/hooks'

/** Mounts its children only while they are on screen, so that a long list sends requests for visible rows only. */
export function WhenVisible({ children }: { children: ComponentChildren }) {
  const element = useRef<HTMLDivElement>(null)
  const [visible, setVisible] = useState(false)
  useEffect(() => {
    const observer = new IntersectionObserver((entries) => setVisible(entries.at(-1)!.isIntersecting))
    observer.observe(element.current!.closest('tr') ?? element.current!)
    return () => observer.disconnect()
  }, [])
  return <div ref={element}>{visible && children}</div>
}
